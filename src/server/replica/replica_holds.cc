// Holds a replica back while its data may be an old copy, or contradicts the leader's.
#include <algorithm>
#include <utility>
#include "common/events/events.h"
#include "server/replica/replica.h"
#include "start/wait.h"
#include "store/records/command.h"

namespace raftkv::server {

void Replica::SetHold(raft::Hold hold, Index needed) {
  needed_for_vote_ = needed;
  hold_ends_ = Time::max();
  if (std::exchange(hold_, hold) != hold) Unpark();
}

void Replica::OnHealthNote(NodeId from, const HealthNote& note) {
  judge_.OnNote(from, note);
  if (note.asks_to_lead) preference_.OnAskedToLead();
  if (core_->membership().IsVoter(from))
    commit_of_voters_ = std::max(commit_of_voters_, note.commit);
}

void Replica::FollowHold(Time now) {
  if (now >= hold_ends_) {
    LogEvent(
        EventKind::kBackup, LogLevel::kWarning,
        "the backup does not respond, so this member starts without it. They are compared later");
    SetHold(raft::Hold::kNone, Index());
  }
  // A member that lacks committed entries can win only with the votes of old copies. The wait is
  // bounded, because the voter that has those entries may fail.
  constexpr uint64_t kTimeoutsToYield = 5;
  if (hold_ >= raft::Hold::kCampaign) held_until_tick_ = ticks_without_leader_;
  const bool yields =
      last_led_.leader.none() && commit_of_voters_ > core_->last_index() &&
      ticks_without_leader_ < held_until_tick_ + kTimeoutsToYield * options_.election_ticks;
  const bool held_campaign =
      std::exchange(holds_campaign_, yields || hold_ >= raft::Hold::kCampaign);
  core_->HoldCampaign(holds_campaign_);
  if (held_campaign && !holds_campaign_ && IsSoleVoter()) core_->Campaign();

  if (hold_ == raft::Hold::kNone || hold_ == raft::Hold::kRefuse || core_->leader().none() ||
      LeadsOnHold() || std::exchange(asks_leader_, true)) {
    return;
  }
  // Only a leader that is not on hold confirms a read.
  const auto end_hold = [this](const Status& confirmed) {
    asks_leader_ = false;
    if (!confirmed.ok() || hold_ == raft::Hold::kRefuse || LeadsOnHold()) return;
    hold_ = raft::Hold::kNone;
    hold_ends_ = Time::max();
  };
  Read({.ready = end_hold, .deadline = Time::max(), .count = 0});
}

bool Replica::PassesHold(const raft::Message& message) {
  if (const auto* vote = std::get_if<raft::VoteRequest>(&message.body))
    return hold_ < raft::Hold::kCampaign || vote->last.index >= needed_for_vote_;
  const auto* read = std::get_if<raft::ReadIndexRequest>(&message.body);
  if (read == nullptr || !LeadsOnHold()) return true;
  const raft::ReadIndexResponse not_now{read->token, Index()};
  io_->Send(std::vector<raft::Message>{{core_->id(), message.from, core_->term(), not_now}});
  return false;
}

// The commands that begin a new history pass.
bool Replica::IsHeld(const std::string& command) const {
  return LeadsOnHold() && !store::HasCommandType(command, store::CommandType::kMemberAttributes) &&
         !store::HasCommandType(command, store::CommandType::kRaiseRevision);
}

Status Replica::Refusal() const {
  if (core_->is_contradicted()) return ErrorFor({HealthState::kStuck, HealthCause::kOtherHistory});
  if (hold_ != raft::Hold::kRefuse) return Status::Ok();
  // This says what to do, because nobody can log in to run `doctor`.
  return start::ErrWaits(start::Wait::kOldData);
}

}  // namespace raftkv::server
