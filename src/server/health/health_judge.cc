#include "server/health/health_judge.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/mutation.h"
#include "raft/quorum.h"

namespace raftkv::server {
namespace {

// A member is clearly better if its slowest operation is this many times as fast.
constexpr int kClearlyBetter = 4;

// By WorkKind.
constexpr HealthCause kHangCauses[kWorkKinds] = {HealthCause::kReadsHang, HealthCause::kLogHangs,
                                                 HealthCause::kApplyHangs};
constexpr HealthCause kSlowCauses[kWorkKinds] = {HealthCause::kReadsSlow, HealthCause::kLogSlow,
                                                 HealthCause::kApplySlow};

// Returns whether a majority has stored entries that this member's disk has not.
bool OthersCommitAlone(const HealthFacts& facts) { return facts.commit > facts.durable; }

}  // namespace

// A short election timeout says that the network is fast, not that the disk never pauses.
HealthJudge::HealthJudge(NodeId self, Millis tick, Millis election_timeout)
    : self_(self),
      limits_{.tick = tick, .unit = std::max({Millis(1000), election_timeout, 5 * tick})} {}

void HealthJudge::OnHeard(NodeId from) {
  if (const auto peer = peers_.find(from); peer != peers_.end()) peer->second.heard_at = now_;
}

void HealthJudge::OnNote(NodeId from, const HealthNote& note) {
  const auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.note = note;
  peer.noted_at = peer.heard_at = now_;
  peer.patience = std::max(limits_.unit, note.valid_for);
}

std::vector<std::pair<NodeId, HealthNote>> HealthJudge::Tick(const HealthFacts& facts) {
  now_ += limits_.tick;
  TrackPeers(facts);
  TrackCatchUp(facts);
  TrackWork(facts.work);
  const Health work = JudgeWork(facts);
  const Health links = JudgeLinks(facts);
  // The delays of an illness that is over must not excuse the next member's.
  if (health_.is_sick() && health_.blames_disk() && work == Health()) delay_ = {};
  health_ = links == Health() || work.is_stuck() ? work : links;
  return DueNotes(facts);
}

// --- Observing --------------------------------------------------------------------------------

void HealthJudge::TrackPeers(const HealthFacts& facts) {
  std::set<NodeId> others = facts.membership->All();
  if (others.erase(self_) == 0) others.clear();  // it has yet to join, or was removed
  std::erase_if(peers_, [&](const auto& peer) { return !others.contains(peer.first); });
  bool others_hear_leader = false;
  for (const NodeId id : others) {
    const Peer added{.heard_at = now_, .patience = limits_.unit};
    Peer& peer = peers_.try_emplace(id, added).first->second;
    if (now_ - peer.noted_at >= peer.patience) peer.note.reset();
    if (!peer.note || peer.note->hears_you) peer.heard_us_at = now_;
    if (peer.note && peer.note->hears_leader) others_hear_leader = true;
  }
  hears_leader_ = HearsWorkingLeader(facts);
  leader_missed_for_ =
      !hears_leader_ && others_hear_leader ? leader_missed_for_ + limits_.tick : Millis(0);
}

// A leader that hears no majority is itself the sick one, so it does not count.
bool HealthJudge::HearsWorkingLeader(const HealthFacts& facts) const {
  if (facts.leader == self_ && !peers_.empty()) {
    return raft::HasQuorum(*facts.membership,
                           [this](NodeId id) { return id == self_ || Hears(peers_.at(id)); });
  }
  const auto found = peers_.find(facts.leader);
  if (found == peers_.end()) return !facts.leader.none();
  const Peer& leader = found->second;
  return Hears(leader) && (!leader.note || leader.note->hears_leader);
}

void HealthJudge::TrackCatchUp(const HealthFacts& facts) {
  if (facts.leader == self_) {
    is_catching_up_ = false;
  } else if (facts.installs_snapshot || health_.blames_link()) {
    is_catching_up_ = true;
    round_target_.reset();
  } else if (is_catching_up_ && hears_leader_ && now_ >= round_ends_at_) {
    if (round_target_ && facts.applied >= *round_target_) is_catching_up_ = false;
    // A follower's own commit index ends with its log, so it does not show how far behind it is.
    round_target_.reset();
    for (const auto& [id, peer] : peers_) {
      if (peer.note) round_target_ = std::max(round_target_.value_or(Index()), peer.note->commit);
    }
    const bool gets_no_notes = !round_target_ && now_ >= round_ends_at_ + limits_.catch_up_round;
    if (gets_no_notes) round_target_ = facts.commit;
    if (round_target_) round_ends_at_ = now_ + limits_.catch_up_round;
  }
}

void HealthJudge::TrackWork(WorkDelays work) {
  delay_.Add(work.oldest, limits_);
  if (is_catching_up_) {
    Millis& log = work.blocked_in(WorkKind::kLog);
    Millis& apply = work.blocked_in(WorkKind::kApply);
    // A member that was already slow is not excused, or it would report that it has recovered.
    const bool was_slow = trends_[static_cast<size_t>(WorkKind::kLog)].is_slow();
    if (log < limits_.hangs_after && !was_slow) log = Millis(0);
    if (apply < limits_.catch_up_hangs_after) apply = Millis(0);
  }
  for (size_t kind = 0; kind < kWorkKinds; ++kind) trends_[kind].Add(work.blocked[kind], limits_);
}

// --- Judging ----------------------------------------------------------------------------------

// Raft itself deposes a leader whose links fail, so this is about the others.
Health HealthJudge::JudgeLinks(const HealthFacts& facts) const {
  if (facts.is_contradicted) return {HealthState::kStuck, HealthCause::kOtherHistory};
  // Both signs appear only after a silence of one unit.
  const Millis rest = limits_.link_broken_after - limits_.unit;
  const auto leader = peers_.find(facts.leader);
  if (hears_leader_ && leader != peers_.end() && now_ - leader->second.heard_us_at > rest) {
    return {HealthState::kStuck, HealthCause::kUnheardByLeader};
  }
  if (leader_missed_for_ > rest) return {HealthState::kStuck, HealthCause::kLeaderUnheard};
  if (!facts.leader.none() || peers_.empty()) return {};
  const bool hears_majority = raft::HasQuorum(*facts.membership, [this](NodeId id) {
    return id == self_ || now_ - peers_.at(id).heard_at < limits_.cut_off_after;
  });
  return hears_majority ? Health() : Health{HealthState::kCutOff, HealthCause::kMajorityUnheard};
}

Health HealthJudge::JudgeWork(const HealthFacts& facts) {
  Health worst;
  for (const bool hangs : {true, false}) {
    for (size_t kind = 0; kind < kWorkKinds; ++kind) {
      const WorkTrend& trend = trends_[kind];
      if (hangs ? !trend.hangs() : !trend.is_slow() || trend.hangs()) continue;
      const Health health{CompareWithPeers(static_cast<WorkKind>(kind), facts),
                          hangs ? kHangCauses[kind] : kSlowCauses[kind]};
      if (health.is_sick()) return health;
      if (worst == Health()) worst = health;
    }
  }
  return worst;
}

HealthState HealthJudge::CompareWithPeers(WorkKind kind, const HealthFacts& facts) {
  bool is_any_better = false;
  for (auto& [id, peer] : peers_) {
    peer.is_better = facts.membership->IsVoter(id) && IsBetter(peer, kind, facts);
    is_any_better = is_any_better || peer.is_better;
  }
  if (!is_any_better) return HealthState::kDegraded;
  const bool hangs = trends_[static_cast<size_t>(kind)].hangs();
  // This member's log still counts for the majority, so one other member is enough to serve.
  if (hangs && kind != WorkKind::kLog && !trends_[static_cast<size_t>(WorkKind::kLog)].hangs()) {
    return HealthState::kStuck;
  }
  if (hangs && kind == WorkKind::kLog && OthersCommitAlone(facts)) return HealthState::kStuck;
  const bool is_majority_better = raft::HasQuorum(
      *facts.membership, [this](NodeId id) { return id != self_ && peers_.at(id).is_better; });
  if (!is_majority_better) return HealthState::kDegraded;
  return hangs ? HealthState::kStuck : HealthState::kSlow;
}

bool HealthJudge::IsBetter(const Peer& peer, WorkKind kind, const HealthFacts& facts) const {
  if (Mutated(Mutation::kSickWithoutComparing)) return true;
  const WorkTrend& trend = trends_[static_cast<size_t>(kind)];
  if (!peer.note) {
    // Its notes have not come yet, or have expired.
    if (!trend.hangs() || (!hears_leader_ && !health_.is_stuck())) return false;
    return kind == WorkKind::kLog ? OthersCommitAlone(facts) : Hears(peer);
  }
  const HealthNote& note = *peer.note;
  if (note.state == HealthState::kStuck || note.state == HealthState::kCutOff) return false;
  if (kind == WorkKind::kLog && trend.hangs() && OthersCommitAlone(facts) &&
      note.state == HealthState::kOk) {
    return true;
  }
  // It takes less to stay sick than to become sick, so that the verdict does not flap.
  if (health_.is_sick() && health_.blames_disk()) {
    return note.state == HealthState::kOk || delay_.value() >= kClearlyBetter / 2 * note.delay;
  }
  return note.hears_leader &&
         trend.blocked() >= std::max(limits_.slow_after, kClearlyBetter * note.delay);
}

// --- Acting -----------------------------------------------------------------------------------

NodeId HealthJudge::TakeSuccessor(std::span<const raft::PeerStatus> followers) {
  if (!health_.is_sick() || Mutated(Mutation::kSickLeaderStays)) return {};
  if (handed_over_at_ && now_ - *handed_over_at_ < limits_.hand_over_pause) return {};
  NodeId successor;
  std::tuple<bool, bool, Index> best;
  for (const raft::PeerStatus& follower : followers) {
    const auto found = peers_.find(follower.id);
    if (found == peers_.end()) continue;
    const Peer& peer = found->second;
    const HealthNote note = peer.note.value_or(HealthNote());
    if (!peer.is_better || !Hears(peer) || !note.hears_you) continue;
    if (note.has_handed_over && !health_.is_stuck()) continue;
    const bool has_just_failed =
        handed_over_at_ == peer.offered_at && now_ - peer.offered_at < 2 * limits_.hand_over_pause;
    const std::tuple rank(!has_just_failed, note.state == HealthState::kOk, follower.match);
    if (!successor.none() && rank <= best) continue;
    successor = follower.id;
    best = rank;
  }
  if (!successor.none()) handed_over_at_ = peers_.at(successor).offered_at = now_;
  return successor;
}

std::vector<std::pair<NodeId, HealthNote>> HealthJudge::DueNotes(const HealthFacts& facts) {
  HealthNote note{
      .state = health_.state,
      .delay = delay_.value(),
      .valid_for = limits_.unit,
      .commit = facts.commit,
      .hears_leader = hears_leader_,
      .has_handed_over = handed_over_at_ && now_ - *handed_over_at_ < limits_.rest_after_hand_over,
      .is_behind = is_catching_up_ || facts.apply_lag >= limits_.catch_up_round};
  const auto news = [](const HealthNote& of) {
    return std::tuple(of.state, of.delay, of.hears_you, of.hears_leader);
  };
  std::vector<std::pair<NodeId, HealthNote>> notes;
  for (auto& [id, peer] : peers_) {
    note.hears_you = Hears(peer);
    // Notes are lost until the link is up, and the first election should know each member's commit.
    const bool is_starting = facts.leader.none() && now_ < 5 * limits_.unit;
    if (!is_starting && now_ < peer.tell_at && news(note) == news(peer.told)) continue;
    peer.told = note;
    peer.tell_at = now_ + limits_.note_interval;
    notes.emplace_back(id, note);
  }
  return notes;
}

bool HealthJudge::IsFit(NodeId id) const {
  const auto found = peers_.find(id);
  if (found == peers_.end() || !Hears(found->second)) return false;
  const std::optional<HealthNote>& note = found->second.note;
  return note && note->state <= HealthState::kDegraded && note->hears_you && !note->is_behind &&
         !note->has_handed_over;
}

bool HealthJudge::IsStuck(NodeId id) const {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return false;
  const std::optional<HealthNote>& note = found->second.note;
  // One that has missed its leader is stuck too, but only until the next heartbeat.
  return note && note->state == HealthState::kStuck && note->hears_leader;
}

HealthNote HealthJudge::LastNoteTo(NodeId id) const {
  const auto found = peers_.find(id);
  return found == peers_.end() ? HealthNote() : found->second.told;
}

std::vector<NodeId> HealthJudge::UnheardMembers() const {
  std::vector<NodeId> unheard;
  for (const auto& [id, peer] : peers_) {
    if (!Hears(peer) && now_ - peer.heard_at >= limits_.link_broken_after) unheard.push_back(id);
  }
  return unheard;
}

}  // namespace raftkv::server
