#include "server/replica/member_changes.h"

#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"

namespace raftkv::server {
namespace {

// Returns the new configuration, or why the change is refused. Returns nothing while that depends on
// members that may still respond.
std::optional<StatusOr<Membership>> Decide(const ConfigChange& change, const ChangeTerms& terms,
                                           const ClusterView& view) {
  const StatusOr<Membership> target = change(view);
  if (!view.awaited.empty()) {
    ClusterView hoped = view;
    hoped.active.merge(hoped.awaited);
    const StatusOr<Membership> other = change(hoped);
    if (other.status() != target.status() || (target.ok() && *other != *target))
      return std::nullopt;
  }
  if (!target.ok()) return target;
  const Status verdict = JudgeChange(view, *target, terms);
  if (verdict.ok()) return target;
  if (!view.awaited.empty()) return std::nullopt;
  return StatusOr<Membership>(verdict);
}

}  // namespace

ClusterView MemberChanges::View(uint64_t roll) const {
  ClusterView view;
  view.membership = core_->membership();
  view.active.insert(core_->id());
  for (const raft::PeerStatus& peer : core_->Peers()) {
    if (peer.contact == raft::Contact::kSilent) continue;
    const bool has_responded = peer.contact == raft::Contact::kHeard && peer.round >= roll;
    (has_responded ? view.active : view.awaited).insert(peer.id);
    if (judge_->IsStuck(peer.id)) view.stuck.insert(peer.id);
  }
  for (const NodeId id : view.membership.All()) {
    if (id == core_->id() || core_->IsCaughtUp(id)) view.caught_up.insert(id);
    if (id != core_->id() && !judge_->IsFit(id)) view.unfit.insert(id);
  }
  return view;
}

void MemberChanges::Begin(ConfigChange change, ConfigDone done, ChangeTerms terms,
                          Clock::time_point deadline) {
  if (core_->role() != raft::Role::kLeader) {
    done(ErrNotLeader());
    return;
  }
  waiting_.push_back({std::move(change), std::move(done), deadline, std::move(terms)});
  StartWaiting();
}

void MemberChanges::StartWaiting() {
  while (!under_way_ && !waiting_.empty()) {
    Change& next = waiting_.front();
    if (core_->role() != raft::Role::kLeader) {
      next.done(ErrNotLeader());
      waiting_.pop_front();
      continue;
    }
    if (next.roll == 0) next.roll = core_->CallRoll();
    // Made from the configuration as it is now: another change may have come before.
    const auto decided = Decide(next.change, next.terms, View(next.roll));
    if (!decided) return;
    const StatusOr<Membership>& target = *decided;
    if (!target.ok() || next.terms.is_preview) {
      next.done(target);
      waiting_.pop_front();
      continue;
    }
    const StatusOr<LogPosition> position = core_->ProposeConfig(*target);
    if (position.ok()) {
      if (next.promotes.none()) {
        LogInfo("configuration proposed index={} {}", position->index.value(), ToString(*target));
      } else {
        LogInfo("promoting member={:x} index={}: it has caught up", next.promotes.value(),
                position->index.value());
      }
      next.position = *position;
      under_way_ = std::move(next);
      waiting_.pop_front();
      return;
    }
    const Code code = position.status().code();
    // Another change is under way (a promotion, or one of the leader before), or this leader has
    // committed nothing yet: both pass.
    if (code == Code::kFailedPrecondition || code == Code::kUnavailable) return;
    next.done(position.status());
    waiting_.pop_front();
  }
}

void MemberChanges::OnTurn() {
  if (under_way_) {
    const LogPosition position = under_way_->position;
    const bool same_term = core_->term() == position.term;
    if (same_term && !core_->membership().IsJoint() && core_->config_index() >= position.index &&
        core_->commit() >= core_->config_index()) {
      unapplied_.push_back({std::move(under_way_->done), under_way_->deadline,
                            core_->config_index(), core_->membership()});
      under_way_.reset();
    } else if (!same_term || core_->role() != raft::Role::kLeader) {
      // The next leader may have the entry, or not.
      under_way_->done(OutcomeUnknown(ErrTimeoutLeaderFail()));
      under_way_.reset();
    }
  }
  while (!unapplied_.empty() && unapplied_.front().index <= core_->applied()) {
    unapplied_.front().done(std::move(unapplied_.front().membership));
    unapplied_.pop_front();
  }
  if (!waiting_.empty()) StartWaiting();
}

void MemberChanges::OnTick(Clock::time_point now) {
  if (under_way_ && under_way_->deadline <= now) {
    under_way_->done(OutcomeUnknown(ErrTimeout()));
    under_way_.reset();
  }
  std::erase_if(unapplied_, [now](const Unapplied& change) {
    if (change.deadline > now) return false;
    change.done(OutcomeUnknown(ErrTimeout()));
    return true;
  });
  std::erase_if(waiting_, [now](const Change& change) {
    if (change.deadline > now) return false;
    change.done(ErrTimeout());
    return true;
  });
  PromoteIfDue(now);
}

// If the promotion is refused, or takes too long, a later tick asks again.
void MemberChanges::PromoteIfDue(Clock::time_point now) {
  constexpr std::chrono::seconds kPatience(10);
  if (core_->role() != raft::Role::kLeader || core_->membership().learners.empty()) return;
  if (!waiting_.empty() || under_way_) return;
  const NodeId learner = LearnerToPromote(View());
  if (learner.none()) return;
  const auto promote = [learner](const ClusterView& view) -> StatusOr<Membership> {
    if (!view.membership.InfoOf(learner).promote) return ErrNotLearner();
    return PromoteMember(view, learner);
  };
  waiting_.push_back({promote, [](const auto&) {}, now + kPatience, {}, learner});
  StartWaiting();
}

void MemberChanges::FailAll(const Status& status) {
  for (const Change& change : waiting_) change.done(status);
  waiting_.clear();
  if (under_way_) under_way_->done(OutcomeUnknown(status));
  under_way_.reset();
  for (const Unapplied& change : unapplied_) change.done(OutcomeUnknown(status));
  unapplied_.clear();
}

}  // namespace raftkv::server
