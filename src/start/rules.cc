#include "start/rules.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "common/errors/reason.h"
#include "common/identity.h"
#include "common/mutation.h"
#include "common/text.h"
#include "datadir/force_new_cluster.h"
#include "store/snapshot/restore.h"

namespace raftkv::start {
namespace {

// A rollback begins a history by itself, so it gives up nobody's writes.
std::optional<HistoryBranch> FindRecoveryByOperator(const ClusterHistory& later,
                                                    const ClusterHistory& earlier) {
  const std::optional<HistoryBranch> branch = FindRecovery(later, earlier);
  return branch && branch->is_rollback ? std::nullopt : branch;
}

// Returns the last entry up to `end` that two logs with a common beginning share.
Index LastAlike(const Standing& a, const Standing& b, Index end) {
  const auto indexes = std::views::iota(uint64_t{1}, end.value() + 1);
  const auto first_other = std::ranges::partition_point(indexes, [&](uint64_t index) {
    return !raft::DifferAt(a.outline.lineage, b.outline.lineage, Index(index));
  });
  return Index(static_cast<uint64_t>(first_other - indexes.begin()));
}

}  // namespace

RestoreFlags Facts::restore_flags() const {
  RestoreFlags wished = flags.restore;
  if (!choice) return wished;
  wished.if_empty = choice->kind() == RecoverRequest::RESTORE;
  if (!choice->history().empty()) wished.history = choice->history();
  if (choice->has_to_ms()) wished.to = {.time_ms = choice->to_ms()};
  if (choice->has_to_revision()) wished.to = {.revision = choice->to_revision()};
  return wished;
}

const ClusterMember* FindMember(const Peer& cluster, const Urls& urls, bool removed) {
  const auto found = std::ranges::find_if(cluster.members, [&](const ClusterMember& member) {
    return member.removed == removed && std::ranges::is_permutation(member.peer_urls, urls);
  });
  return found == cluster.members.end() ? nullptr : &*found;
}

void AddUrls(const Urls& more, const Urls& own, Urls* urls) {
  for (const std::string& url : more) {
    if (std::ranges::count(own, url) + std::ranges::count(*urls, url) == 0) urls->push_back(url);
  }
}

bool ShareUrl(const Urls& a, const Urls& b) { return std::ranges::find_first_of(a, b) != a.end(); }

NodeId ListedAt(const Membership& members, const std::string& url) {
  for (const auto& [id, info] : members.info) {
    if (members.Contains(id) && std::ranges::contains(info.peer_urls, url)) return id;
  }
  return {};
}

Urls UrlsOfOthers(const Membership& members, NodeId self, const Flags& flags) {
  Urls urls;
  for (const NodeId id : members.All()) {
    if (id == self) continue;
    const auto listed = std::ranges::find(flags.members, id, &ClusterMember::id);
    if (members.info.contains(id)) {
      AddUrls(members.info.at(id).peer_urls, flags.peer_urls, &urls);
    } else if (listed != flags.members.end()) {
      AddUrls(listed->peer_urls, flags.peer_urls, &urls);
    }
  }
  return urls;
}

bool HasIntactData(const Standing& member) {
  return !member.is_damaged && !member.last.index.none();
}

bool HoldsOtherHistory(const Standing& own, const Standing& other) {
  return raft::HaveForked(own.outline, other.outline) ||
         AreDifferent(own.history, own.member, other.history,
                      other.knows_histories ? other.member : NodeId());
}

bool IsSameMember(const Standing& own, const Standing& other) {
  return !HoldsOtherHistory(own, other) && other.member == own.member;
}

Admission AdmitCaller(const Standing& own, const Standing& caller) {
  if (!HoldsOtherHistory(own, caller) ||
      (Mutated(Mutation::kHistoryUnchecked) && own.history.cluster == caller.history.cluster)) {
    return Admission::kAdmitted;
  }
  return FindRecoveryByOperator(own.history, caller.history) ? Admission::kLeftOut
                                                             : Admission::kOtherHistory;
}

std::optional<HistoryBranch> FindRecoveryWithout(const Standing& own, const Standing& other) {
  if (!HoldsOtherHistory(own, other)) return std::nullopt;
  return FindRecoveryByOperator(other.history, own.history);
}

std::optional<HistoryBranch> FindRecoveryBeside(const Standing& own, const Standing& other) {
  if (own.history.id == other.history.id || DescendsFrom(other.history, own.history.id))
    return std::nullopt;
  bool was_recovered = false;
  for (const HistoryBranch& branch : own.history.ancestors) {
    if (!branch.is_recovery || branch.id == other.history.id) break;
    was_recovered = was_recovered || !branch.is_rollback;
    const auto theirs = FindRecoveryByOperator(other.history, {branch.id, branch.cluster});
    if (was_recovered && theirs) return theirs;
  }
  return std::nullopt;
}

bool WentOnAfter(const HistoryBranch& recovery, const Peer& recovered, const Standing& own,
                 std::span<const Peer> peers) {
  if (Mutated(Mutation::kLeftOutAlwaysHeals)) return false;
  // The survivor had left this member's log before the recovery, so the operator has yet to choose.
  if (own.is_contradicted) return true;
  bool has_more = !datadir::IsAtLeastAsGood(recovery.position, own.last_write) ||
                  (recovered.standing &&
                   raft::DifferAt(own.outline.lineage, recovered.standing->outline.lineage,
                                  own.last_write.index));
  int64_t worked_ms = own.worked_ms;
  for (const Peer& peer : peers) {
    if (!peer.standing || HoldsOtherHistory(own, *peer.standing)) continue;
    // What such a peer says about its last write may be a few seconds old.
    if (peer.has_majority() && peer.standing->revision > own.revision) return true;
    has_more = has_more || !datadir::IsAtLeastAsGood(recovery.position, peer.standing->last_write);
    worked_ms = std::max(worked_ms, peer.standing->worked_ms - peer.clock_ahead_ms);
  }
  const int64_t recovered_ms = recovery.time_ms - recovered.clock_ahead_ms - kCalendarErrorMs;
  return has_more && worked_ms >= recovered_ms;
}

Index SharedTo(const Standing& given_up, const Standing& kept) {
  const ClusterHistory& lost = given_up.history;
  if (!lost.id.none() && lost.id == kept.history.id)
    return LastAlike(given_up, kept, std::min(given_up.last.index, kept.last.index));
  if (const auto recovery = FindRecovery(kept.history, lost))
    return LastAlike(given_up, kept, std::min(given_up.last.index, recovery->position.index));
  if (const auto recovery = FindRecovery(lost, kept.history))
    return LastAlike(given_up, kept, std::min(kept.last.index, recovery->position.index));
  const auto ours = FindRecoveryBeside(kept, given_up), theirs = FindRecoveryBeside(given_up, kept);
  if (ours && theirs)
    return LastAlike(given_up, kept, std::min(ours->position.index, theirs->position.index));
  // A restore has begun a new log since, so only the terms can be compared.
  if (const HistoryBranch* const branch = BranchOff(kept.history, lost.id)) {
    const auto period = given_up.outline.lineage.At(branch->position.index);
    return !period || period->term == branch->position.term ? branch->position.index : Index();
  }
  if (lost.ancestors.empty() || lost.ancestors.front().is_recovery) return {};
  const HistoryBranch& source = lost.ancestors.front();
  const HistoryBranch* const sibling = BranchOff(kept.history, source.id);
  const bool has_source =
      sibling != nullptr ? sibling->position.index >= source.position.index
                         : kept.history.id == source.id && kept.last.index >= source.position.index;
  return has_source ? store::kRestoredPosition.index : Index();
}

Standing StandingOf(const backup::Series& series) {
  const Index end = series.last();
  return {.history = series.label.history,
          .last = {end, series.label.lineage.last().term},
          .revision = series.latest ? series.latest->revision : 0,
          .outline = {series.label.lineage, end},
          .applied_ms = series.LastTimeMs()};
}

NodeId IdThatGivesUp(const ClusterHistory& history, uint64_t random) {
  constexpr uint64_t kLowHalf = 0xffffffff;
  const uint64_t high_half = random & ~kLowHalf;
  const std::string name =
      history.id.none() ? EncodeClusterHistory(history) : HistoryIdText(history.id);
  const uint64_t digest = Digest64(std::to_string(high_half) + name);
  return NodeId(high_half | (digest & kLowHalf));
}

NodeId IdOfLeftOut(const ClusterHistory& history, uint64_t random) {
  return NodeId(IdThatGivesUp(history, random).value() ^ 1);
}

bool IsGivenUpBy(const Peer& cluster, const Standing& own) {
  const ClusterMember* const member = FindMember(cluster, own.peer_urls);
  return member != nullptr && member->learner && member->name.empty() &&
         member->id == IdThatGivesUp(own.history, member->id.value());
}

bool WasRestoredOtherwise(const Peer& cluster, const Standing& own) {
  if (!cluster.standing || !cluster.has_majority()) return false;
  const ClusterHistory& ours = own.history;
  const ClusterHistory& theirs = cluster.standing->history;
  const auto is_restored = [](const ClusterHistory& history) {
    return history.origin == HistoryOrigin::kRestored && !history.ancestors.empty();
  };
  return ours.id.none() && is_restored(ours) && is_restored(theirs) &&
         ours.cluster == theirs.cluster && ours.founders != theirs.founders &&
         ours.ancestors.front().id == theirs.ancestors.front().id &&
         ours.ancestors.front().cluster == theirs.ancestors.front().cluster;
}

Status CheckMayGoOnAlone(const Standing& own, std::span<const Peer> peers,
                         const RecoverRequest& request) {
  const Peer* best = nullptr;
  Standing best_standing = own;
  for (const Peer& peer : peers) {
    // It runs, and may have a majority.
    if (peer.failure.reason() == Reason::kTooOld) return peer.failure;
    if (!peer.standing) continue;
    const bool is_ours = !HoldsOtherHistory(own, *peer.standing);
    // A cluster with an unrelated history does not have this member's data, however well it works.
    if (peer.has_majority() && (is_ours || FindRecoveryWithout(own, *peer.standing))) {
      const char* advice = "Start this member as usual, and it joins that cluster";
      if (request.is_takeover()) {
        advice = is_ours ? "To move the votes without losing a write, use raftkvctl site switch"
                         : "It has taken over already, and this member joins it by itself";
      }
      return {Code::kFailedPrecondition,
              "the cluster works: the member at " + peer.url +
                  " has a majority, so this would make a second cluster. " + advice};
    }
    if (is_ours && !datadir::IsAtLeastAsGood(best_standing.last, peer.standing->last)) {
      best = &peer;
      best_standing = *peer.standing;
    }
  }
  if (best == nullptr || request.ignores_better_survivors()) return Status::Ok();
  return {
      Code::kOutOfRange,
      fmt::format("the survivor {} ({}) has newer writes: its log ends at entry {} of term {}, "
                  "and this one's at {} of term {}. Recover there. To give those writes up, "
                  "stop that member first",
                  best_standing.name, best->url, best_standing.last.index.value(),
                  best_standing.last.term.value(), own.last.index.value(), own.last.term.value())};
}

std::string DescribeConflict(const Standing& own, const Standing& other) {
  return fmt::format(
      "this node holds {}, but {} ({}) holds {}. Each may have writes that the other lacks, so "
      "neither is given up automatically. raftkvctl recover shows the choices",
      DescribeHistory(own.history), other.name, Join(other.peer_urls, ","),
      own.history.id == other.history.id && !own.history.id.none()
          ? "other entries under that id, because one side was rolled back"
          : DescribeHistory(other.history));
}

std::optional<std::string> FindRemoval(const Peer& cluster, const Standing& own,
                                       bool is_in_own_state) {
  if (!cluster.standing || HoldsOtherHistory(own, *cluster.standing)) return std::nullopt;
  const Standing& other = *cluster.standing;
  const auto listed = std::ranges::find(cluster.members, own.member, &ClusterMember::id);
  if (listed != cluster.members.end()) {
    if (!listed->removed) return std::nullopt;
    return other.name + " lists it as removed";
  }
  // A follower may have yet to get the addition. A cluster that lacks a committed one was rolled back,
  // and this member may have the last copy of some writes.
  if (other.leader != other.member || is_in_own_state || own.is_contradicted ||
      FindMember(cluster, own.peer_urls) == nullptr)
    return std::nullopt;
  return other.name +
         " lists another member at its address, so its addition was lost; if it does not join at "
         "its next start, run raftkvctl member heal " +
         own.name;
}

}  // namespace raftkv::start
