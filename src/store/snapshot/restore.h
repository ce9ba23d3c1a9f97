// Makes the database of a new cluster's node from a backup.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/ids/cluster_history.h"
#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/engine/engine.h"
#include "store/mvcc/revision_clock.h"
#include "store/snapshot/snapshot_file.h"
#include "store/snapshot/snapshot_source.h"

namespace raftkv::store {

// Where the log of the restored node starts. The restored state takes the place of this entry, and
// every node of the new cluster restores the same state.
inline constexpr LogPosition kRestoredPosition{Index(1), Term(1)};

struct RestoreOptions {
  EngineOptions engine;   // `path` is the database to make; must not exist
  NodeIdentity identity;  // the new node's, with the new cluster's id
  // More records for raft_meta: the log's start at kRestoredPosition, a hard state of that term,
  // and the new membership. The log's code encodes them (src/wal).
  using Records = std::vector<std::pair<std::string, std::string>>;
  Records raft_meta;
  // If set, it makes those records, from the source's configuration and its members' attributes.
  std::function<Records(const Membership&, std::span<const etcdserverpb::Member>)> make_raft_meta =
      {};
  // If set, it is called with the same when the database is whole.
  std::function<Status(const EngineOptions&, const Membership&,
                       std::span<const etcdserverpb::Member>)>
      on_made = {};
  // All members of the new cluster, which begins a new history. Leave it empty if the data only
  // changes its format, and the cluster stays the same.
  std::vector<NodeId> members;
  // Members that restore together know each other's directories, and name the new history at once.
  std::map<NodeId, uint64_t> directories;
  HistoryId history;
  // The source's history, in case the state is so young that no member has published it there.
  std::optional<ClusterHistory> source_history;
  // The ids that the source's cluster had before it was recovered, if they are known.
  std::vector<ClusterId> former_clusters;
  // Raises the revision by exactly so much; 0: it stays. Without a value, the new cluster raises it
  // by the clock when it first starts, so that no revision is ever given out twice.
  std::optional<int64_t> revision_bump;
  // Makes every revision before the raised one unreadable. A watcher that comes back with a
  // revision of the former cluster is then told that it was compacted, and does not mistake one
  // history for the other.
  bool mark_compacted = true;
  // Leaves out users and roles, so that authentication is off. For clusters whose root password is
  // lost.
  bool drop_auth = false;
};

// Returns the revision of the restored directory, for a backup of `revision`.
int64_t RestoredRevision(int64_t revision, const RestoreOptions& options);

// Restores the snapshot whose chunks `fill` puts into the sink. `applied` is that of its header. The
// database is made only once all of the snapshot has been checked. Leaves out the former cluster's
// configuration, members and alarms. Needs disk space for the tables in the directory `engine.path` +
// ".restore", which is removed at the end, also after a failure.
// Returns kFailedPrecondition if members of the former cluster could mix with the new one.
Status RestoreChunks(const AppliedRecord& applied, const RestoreOptions& options,
                     const std::function<Status(SnapshotSink*)>& fill);

// Restores from a database that was opened read-only. Everything to be restored must have been
// flushed there.
Status RestoreFrom(SnapshotSource* source, const RestoreOptions& options);

}  // namespace raftkv::store
