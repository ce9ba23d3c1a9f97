// Finds out which history a data directory holds (common/ids/cluster_history.h).
#pragma once

#include <optional>
#include <span>
#include <string>

#include "common/ids/cluster_history.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "store/engine/engine.h"

namespace raftkv::datadir {

// Reads the record in raft_meta. The directory of an older version has none: the result then has
// no id, and only what the other records tell. `env` is as in store::EngineOptions.
StatusOr<ClusterHistory> ReadClusterHistory(store::Engine* engine, const std::string& data_dir,
                                            rocksdb::Env* env = nullptr);
// Call it only while the log writer does not run.
Status WriteClusterHistory(store::Engine* engine, const ClusterHistory& history);

// Returns the history of `cluster`, if one of `members` has published it.
std::optional<ClusterHistory> PublishedHistory(ClusterId cluster,
                                               std::span<const etcdserverpb::Member> members);

// Returns whether a member of `own` takes the history that was published: it has no id yet, or the
// published one follows from a rollback.
bool AdoptsPublished(const ClusterHistory& own, const ClusterHistory& published);

// Adds those of `members` to `id_holders` that have published the id.
void AddIdHolders(std::span<const etcdserverpb::Member> members, ClusterHistory* history);

}  // namespace raftkv::datadir
