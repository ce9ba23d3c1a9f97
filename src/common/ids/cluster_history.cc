#include "common/ids/cluster_history.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "common/coding.h"
#include "common/identity.h"
#include "common/mutation.h"
#include "common/sealed_record.h"

namespace raftkv {
namespace {

constexpr uint8_t kClusterHistoryVersion = 1;
// Older versions read this as a recovery.
constexpr char kRollbackByte = 2;
// A history travels in the header of calls, so its size is bounded.
constexpr size_t kAncestorsMax = 16;

std::vector<HistoryBranch> AncestorsWith(const HistoryBranch& branch,
                                         std::vector<HistoryBranch> older) {
  older.insert(older.begin(), branch);
  older.resize(std::min(older.size(), kAncestorsMax));
  return older;
}

// A majority suffices, because founders disagree about a member that lost its directory while they
// were starting.
bool HaveDifferentFounders(const ClusterHistory& a, const ClusterHistory& b) {
  if (a.founders.empty() || b.founders.empty()) return false;
  const auto shared = std::ranges::count_if(a.founders, [&b](const auto& founder) {
    const auto other = b.founders.find(founder.first);
    return other != b.founders.end() && other->second == founder.second;
  });
  return static_cast<size_t>(shared) <= std::max(a.founders.size(), b.founders.size()) / 2;
}

// Returns whether `member` has the id of one of the founders of `history`, but not its records.
bool PosesAsFounder(const ClusterHistory& own, NodeId member, const ClusterHistory& history) {
  return history.origin != HistoryOrigin::kAdopted && history.founders.contains(member) &&
         own.founders.empty();
}

bool DifferOnlyByRollbacks(const ClusterHistory& a, const ClusterHistory& b) {
  for (const HistoryBranch& branch : a.ancestors) {
    if (!branch.is_rollback) break;
    if (branch.id == b.id || IsRollbackOf(b, branch.id)) return true;
  }
  return IsRollbackOf(b, a.id);
}

bool ConsumeBranch(std::string_view* in, HistoryBranch* branch) {
  uint64_t id = 0, cluster = 0, index = 0, term = 0, revision = 0, time_ms = 0;
  uint8_t is_recovery = 0;
  const bool is_whole = ConsumeLittleEndian64(in, &id) && ConsumeLittleEndian64(in, &cluster) &&
                        ConsumeVarint(in, &index) && ConsumeVarint(in, &term) &&
                        ConsumeVarint(in, &revision) && ConsumeVarint(in, &time_ms) &&
                        ConsumeByte(in, &is_recovery);
  *branch = {HistoryId(id),
             ClusterId(cluster),
             {Index(index), Term(term)},
             static_cast<int64_t>(revision),
             static_cast<int64_t>(time_ms),
             is_recovery != 0,
             is_recovery == kRollbackByte};
  return is_whole;
}

}  // namespace

ClusterHistory FoundedHistory(ClusterId cluster, const std::map<NodeId, uint64_t>& directories) {
  ClusterHistory history{HistoryId(), cluster, HistoryOrigin::kFounded, directories};
  if (Mutated(Mutation::kHistoryFromFlags)) history.founders.clear();
  history.id = HistoryId(Digest64(EncodeClusterHistory(history)));
  return history;
}

ClusterHistory RestoredHistory(const ClusterHistory& parent, LogPosition position, int64_t revision,
                               ClusterId cluster, const std::vector<NodeId>& members) {
  ClusterHistory history{HistoryId(), cluster, HistoryOrigin::kRestored};
  // The position is left out, because each member may restore its own copy of the same revision.
  const uint64_t source = Digest64(fmt::format("raftkv restore\n{}\n{}\n{}", parent.id.value(),
                                               parent.cluster.value(), revision));
  for (const NodeId member : members) history.founders[member] = source;
  history.ancestors =
      AncestorsWith({parent.id, parent.cluster, position, revision}, parent.ancestors);
  return history;
}

ClusterHistory RecoveredHistory(const ClusterHistory& parent, LogPosition position, int64_t time_ms,
                                ClusterId cluster, HistoryId id) {
  const HistoryBranch branch{parent.id, parent.cluster, position, 0, time_ms, true};
  return {id, cluster, HistoryOrigin::kRecovered, parent.founders,
          AncestorsWith(branch, parent.ancestors)};
}

ClusterHistory RolledBackHistory(const ClusterHistory& parent, LogPosition position,
                                 int64_t revision, int64_t time_ms, HistoryId id) {
  ClusterHistory history = RecoveredHistory(parent, position, time_ms, parent.cluster, id);
  history.ancestors.front().revision = revision;
  history.ancestors.front().is_rollback = true;
  return history;
}

const HistoryBranch* BranchOff(const ClusterHistory& history, HistoryId ancestor) {
  const auto branch = std::ranges::find(history.ancestors, ancestor, &HistoryBranch::id);
  return ancestor.none() || branch == history.ancestors.end() ? nullptr : &*branch;
}

bool DescendsFrom(const ClusterHistory& history, HistoryId ancestor) {
  return BranchOff(history, ancestor) != nullptr;
}

bool IsRollbackOf(const ClusterHistory& later, HistoryId earlier) {
  for (const HistoryBranch& branch : later.ancestors) {
    if (!branch.is_rollback) break;
    if (branch.id == earlier) return true;
  }
  return false;
}

bool FollowsRollback(const ClusterHistory& own, const ClusterHistory& published) {
  if (IsRollbackOf(published, own.id)) return true;
  if (!DifferOnlyByRollbacks(own, published) || IsRollbackOf(own, published.id)) return false;
  // Two leaders in a row may each have begun a history. All members choose the later one.
  const auto order = [](const ClusterHistory& history) {
    return std::pair(history.ancestors.front().position.term, history.id);
  };
  return order(published) > order(own);
}

bool AreDifferent(const ClusterHistory& a, NodeId a_member, const ClusterHistory& b,
                  NodeId b_member) {
  if (!a.cluster.none() && !b.cluster.none() && a.cluster != b.cluster) return true;
  if (!a.id.none() && !b.id.none()) return a.id != b.id && !DifferOnlyByRollbacks(a, b);
  return a.id_holders.contains(b_member) || b.id_holders.contains(a_member) ||
         HaveDifferentFounders(a, b) || PosesAsFounder(a, a_member, b) ||
         PosesAsFounder(b, b_member, a);
}

std::optional<HistoryBranch> FindRecovery(const ClusterHistory& later,
                                          const ClusterHistory& earlier) {
  for (const HistoryBranch& branch : later.ancestors) {
    if (!branch.is_recovery) break;
    const bool have_ids = !branch.id.none() && !earlier.id.none();
    const bool is_it =
        have_ids ? branch.id == earlier.id
                 : branch.cluster == earlier.cluster && !HaveDifferentFounders(later, earlier);
    if (is_it) return branch;
  }
  return std::nullopt;
}

void KeepNewestHistory(ClusterId cluster, std::string_view published,
                       std::optional<ClusterHistory>* newest) {
  StatusOr<ClusterHistory> history = DecodeClusterHistory(published);
  if (!history.ok() || history->id.none() || history->cluster != cluster) return;
  if (!*newest || FindRecovery(*history, **newest) || FollowsRollback(**newest, *history))
    *newest = *std::move(history);
}

std::string HistoryIdText(HistoryId id) {
  return id.none() ? "(no id)" : fmt::format("{:016x}", id.value());
}

std::string DescribeHistory(const ClusterHistory& history) {
  std::string text = "history " + HistoryIdText(history.id);
  if (history.ancestors.empty()) return text;
  const HistoryBranch& parent = history.ancestors.front();
  text += parent.is_rollback ? ", rolled back" : parent.is_recovery ? ", recovered" : ", restored";
  if (!parent.id.none()) text += " from " + HistoryIdText(parent.id);
  if (parent.revision != 0) return text + fmt::format(" at revision {}", parent.revision);
  if (parent.position.index.none()) return text;
  return text + fmt::format(" at entry {}", parent.position.index.value());
}

std::string EncodeClusterHistory(const ClusterHistory& history) {
  std::string record(1, static_cast<char>(kClusterHistoryVersion));
  AppendLittleEndian64(&record, history.id.value());
  AppendLittleEndian64(&record, history.cluster.value());
  record.push_back(static_cast<char>(history.origin));
  AppendVarint(&record, history.founders.size());
  for (const auto& [member, began_with] : history.founders) {
    AppendLittleEndian64(&record, member.value());
    AppendLittleEndian64(&record, began_with);
  }
  AppendVarint(&record, history.ancestors.size());
  for (const HistoryBranch& branch : history.ancestors) {
    AppendLittleEndian64(&record, branch.id.value());
    AppendLittleEndian64(&record, branch.cluster.value());
    AppendVarint(&record, branch.position.index.value());
    AppendVarint(&record, branch.position.term.value());
    AppendVarint(&record, static_cast<uint64_t>(branch.revision));
    AppendVarint(&record, static_cast<uint64_t>(branch.time_ms));
    record.push_back(branch.is_rollback ? kRollbackByte : static_cast<char>(branch.is_recovery));
  }
  if (!history.id_holders.empty()) AppendVarint(&record, history.id_holders.size());
  for (const NodeId member : history.id_holders) AppendLittleEndian64(&record, member.value());
  Seal(kClusterHistoryKey, &record);
  return record;
}

StatusOr<ClusterHistory> DecodeClusterHistory(std::string_view record) {
  const Status damaged(Code::kCorruption, "the record of the cluster's history is damaged");
  std::string_view body = OpenSealed(kClusterHistoryKey, record).value_or("");
  uint8_t version = 0, origin = 0;
  if (!ConsumeByte(&body, &version)) return damaged;
  if (version != kClusterHistoryVersion) {
    return Status(Code::kFailedPrecondition,
                  "a newer raftkv wrote the record of the cluster's history; run that version");
  }
  uint64_t id = 0, cluster = 0, count = 0;
  if (!ConsumeLittleEndian64(&body, &id) || !ConsumeLittleEndian64(&body, &cluster) ||
      !ConsumeByte(&body, &origin) || origin > static_cast<uint8_t>(HistoryOrigin::kRecovered) ||
      !ConsumeVarint(&body, &count)) {
    return damaged;
  }
  ClusterHistory history{HistoryId(id), ClusterId(cluster), static_cast<HistoryOrigin>(origin)};
  for (; count > 0; --count) {
    uint64_t member = 0, began_with = 0;
    if (!ConsumeLittleEndian64(&body, &member) || !ConsumeLittleEndian64(&body, &began_with)) {
      return damaged;
    }
    history.founders[NodeId(member)] = began_with;
  }
  if (!ConsumeVarint(&body, &count)) return damaged;
  for (; count > 0; --count) {
    if (!ConsumeBranch(&body, &history.ancestors.emplace_back())) return damaged;
  }
  if (!body.empty() && !ConsumeVarint(&body, &count)) return damaged;
  for (uint64_t member = 0; count > 0; --count) {
    if (!ConsumeLittleEndian64(&body, &member)) return damaged;
    history.id_holders.insert(NodeId(member));
  }
  // Later versions may append fields.
  return history;
}

}  // namespace raftkv
