// Turns one survivor of a cluster that has lost its majority into a cluster of its own.
//
// The survivor can't tell which entries at the end of its log were acknowledged, so it keeps them all.
// The others may have had more, and may come back. So the new cluster gets a new id, which keeps the
// two logs apart, and goes on at a higher revision than any client can have seen.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "datadir/member_roles.h"
#include "datadir/recovery.h"
#include "store/engine/engine.h"

namespace raftkv::datadir {

// Describes what a member has.
struct Survivor {
  store::NodeIdentity identity;
  Membership membership;  // the newest in its log
  LogPosition last;
  uint64_t unconfirmed = 0;        // the entries that it does not know to be committed
  int64_t last_write_ms = 0;       // the time of its last command, since 1970; 0: not known
  bool lost_acknowledged = false;  // its own log lacks entries that it had acknowledged
  ClusterHistory history = {};

  bool IsOnlyVoter() const {
    return !membership.IsJoint() && membership.voters == std::set<NodeId>{identity.node};
  }
};

// Returns kFailedPrecondition for a member that has never got any data.
StatusOr<Survivor> ExamineSurvivor(store::Engine* engine, const Recovered& recovered);

// Returns whether a log that ends at `last` holds every committed entry that one ending at `other`
// holds (Raft paper, 5.4.1).
inline bool IsAtLeastAsGood(const LogPosition& last, const LogPosition& other) {
  return last.term != other.term ? last.term > other.term : last.index >= other.index;
}

// A survivor at a standby site makes that site active, as does any survivor in a takeover.
ReturningRoles RolesAfterRecovery(const Survivor& survivor, bool is_takeover);
// Says that in a line of text. Returns "" if all members are voters anyway.
std::string DescribeRoles(const Survivor& survivor, bool is_takeover);

// Says, in lines of text, which writes a new cluster from this survivor has and which it may lack.
std::string DescribeLoss(const Survivor& survivor, bool keeps_revisions);

struct ForceOptions {
  ClusterId new_cluster;  // random
  std::vector<std::string> peer_urls;
  bool keeps_revisions = false;
  std::chrono::system_clock::time_point now;
  HistoryId new_history;  // random
  // The backup's revision, if it was ahead of this member. Then even the only voter may lack writes.
  int64_t backup_revision = 0;
  bool is_takeover = false;  // as in raftkvpb::RecoverRequest
};

// Changes the database in one synced batch, so a crash leaves the old member or the new one. Call it
// before BeginRun, and open the directory again afterwards. The only voter of a cluster can lack
// nothing, so it keeps the cluster's id and revisions, and only drops the learners. It too begins a
// new history, because it may be a copy of a node that still runs.
Status ForceNewCluster(store::Engine* engine, Recovered* recovered, const ForceOptions& options);

}  // namespace raftkv::datadir
