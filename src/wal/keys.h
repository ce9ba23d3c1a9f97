// Names the records in raft_meta, and encodes the keys of raft_log (docs/reference/on-disk-format.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/types.h"

namespace raftkv::wal {

// Records in raft_meta, besides store::kIdentityKey. The names are on disk: never change them.
inline constexpr std::string_view kHardStateKey = "hard_state";
inline constexpr std::string_view kMembershipKey = "membership";
// Where the log begins: the position just before its first entry, (0, 0) in a log that was never
// cut. It bounds every scan, so that entries whose deletion was lost can't come back.
inline constexpr std::string_view kLogStartKey = "log_start";
// The clusters that this member has left by force (datadir/force_new_cluster.h).
inline constexpr std::string_view kFormerClustersKey = "former_clusters";
// The ids of the terms along the log (raft/lineage.h). Older versions leave it as it is.
inline constexpr std::string_view kLineageKey = "lineage";

inline constexpr size_t kLogKeyBytes = 8;

// Returns the key of an entry: its index, big-endian, so that byte order is log order.
std::string LogKey(Index index);

// Returns the index in `key`, or nothing when `key` is not a key of raft_log.
std::optional<Index> ParseLogKey(std::string_view key);

}  // namespace raftkv::wal
