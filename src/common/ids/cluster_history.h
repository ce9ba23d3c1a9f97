// Identifies a cluster's history: the one sequence of writes that its members share.
//
// The cluster id can't do that, because it is derived from flags. Two clusters with the same flags
// have the same cluster id, and so has a cluster that was founded again on empty volumes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "common/types.h"

namespace raftkv {

// Random. 0 means none.
using HistoryId = StrongInt<struct HistoryIdTag>;

// Says how a history began. The numbers are stored, so never change them.
enum class HistoryOrigin : uint8_t {
  kAdopted = 0,  // under etcd, or under a version of raftkv without history ids
  kFounded = 1,
  kRestored = 2,
  kRecovered = 3,
};

// Describes the point at which a restore or a recovery branched off an earlier history.
struct HistoryBranch {
  HistoryId id;  // of the earlier history; none if that had no id
  ClusterId cluster;
  LogPosition position;  // the last entry that was taken over; none if that is not known
  int64_t revision = 0;  // 0: not known
  int64_t time_ms = 0;   // when a recovery was made, since 1970; 0: not known, or a restore
  bool is_recovery = false;
  // A kind of recovery: all members went on from old copies of their data, with their log and ids.
  bool is_rollback = false;

  bool operator==(const HistoryBranch&) const = default;
};

struct ClusterHistory {
  // The members of a restored or adopted cluster had no chance to agree on an id beforehand. They
  // have none until a leader has committed one.
  HistoryId id;
  ClusterId cluster;
  HistoryOrigin origin = HistoryOrigin::kAdopted;
  // What each of the first members began with: the random id of its directory, or a digest of what
  // was restored. This tells histories apart while one of them has no id. It may be empty.
  std::map<NodeId, uint64_t> founders;
  std::vector<HistoryBranch> ancestors;  // the parent first
  // The founders of a restored history that are known to have its id. If one of them lacks the id
  // later, it was restored again. Each member publishes this only about itself.
  std::set<NodeId> id_holders = {};

  bool operator==(const ClusterHistory&) const = default;
};

// All founders get the same result, and it is random because `directories` are.
ClusterHistory FoundedHistory(ClusterId cluster, const std::map<NodeId, uint64_t>& directories);
// Of `parent`, only the cluster may be known. The result has no id.
ClusterHistory RestoredHistory(const ClusterHistory& parent, LogPosition position, int64_t revision,
                               ClusterId cluster, const std::vector<NodeId>& members);
ClusterHistory RecoveredHistory(const ClusterHistory& parent, LogPosition position, int64_t time_ms,
                                ClusterId cluster, HistoryId id);

ClusterHistory RolledBackHistory(const ClusterHistory& parent, LogPosition position,
                                 int64_t revision, int64_t time_ms, HistoryId id);

// Returns where `history` left `ancestor`, or null if it does not descend from that.
const HistoryBranch* BranchOff(const ClusterHistory& history, HistoryId ancestor);
bool DescendsFrom(const ClusterHistory& history, HistoryId ancestor);

// Returns whether one or more rollbacks, and nothing else, lead from `earlier` to `later`.
bool IsRollbackOf(const ClusterHistory& later, HistoryId earlier);

// Returns whether a member of `own` takes `published` as its history when it finds that in its log.
bool FollowsRollback(const ClusterHistory& own, const ClusterHistory& published);

// Returns true if the members `a_member` and `b_member` are certain to hold different histories.
// False proves nothing unless both have ids. Members learn of a rollback through the log, so
// it is left to Raft to keep those histories apart (raft/lineage.h).
bool AreDifferent(const ClusterHistory& a, NodeId a_member, const ClusterHistory& b,
                  NodeId b_member);

// Returns where `later` left `earlier`, if only recoveries lie between the two.
std::optional<HistoryBranch> FindRecovery(const ClusterHistory& later,
                                          const ClusterHistory& earlier);

// Members publish their history in their attributes, and a recovery leaves older ones behind there.
// Call this with each, to find that of `cluster`. `newest` starts empty.
void KeepNewestHistory(ClusterId cluster, std::string_view published,
                       std::optional<ClusterHistory>* newest);

// Returns 16 hexadecimal digits, or "(no id)".
std::string HistoryIdText(HistoryId id);
// Returns, for example, "history 07c1..., recovered from 9ab2... at entry 41".
std::string DescribeHistory(const ClusterHistory& history);

// The same checksummed bytes are used in raft_meta, between members, and in backups.
inline constexpr std::string_view kClusterHistoryKey = "history";
std::string EncodeClusterHistory(const ClusterHistory& history);
StatusOr<ClusterHistory> DecodeClusterHistory(std::string_view record);

}  // namespace raftkv
