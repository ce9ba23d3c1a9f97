#include "server/replica/replica.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "common/mutation.h"
#include "server/replica/batch_limits.h"
#include "store/records/command.h"

namespace raftkv::server {

Replica::Replica(const ReplicaOptions& options, std::unique_ptr<raft::Core> core,
                 const store::LogSummary& log, ReplicaIo* io)
    : options_(options),
      core_(std::move(core)),
      io_(io),
      last_at_start_(core_->log().last_position()),
      has_replayed_(core_->applied() >= last_at_start_.index ||
                    Mutated(Mutation::kServeBeforeReplay)),
      backlog_(last_at_start_.index, log),
      rounds_(options.round_spacing_max),
      pacer_(core_->id(), options.batch_delay),
      succession_(core_.get(), options.tick, options.election_ticks) {}

void Replica::Start(Time now) {
  next_tick_ = now + options_.tick;
  cluster_clock_.Observe(io_->applied_time_ms(), now);
  membership_.OnInForce(core_->membership());
  // With the election that follows, a backup that does not respond costs at most 5 s.
  if (options_.awaits_backup) hold_ends_ = now + std::chrono::seconds(4);
  FollowHold(now);
  // A sole voter has nobody to wait for.
  if (core_->membership().voters.size() == 1 && core_->membership().IsVoter(core_->id())) {
    core_->Campaign();
  }
  CarryOutAll(now);
  ApplyNow();
}

void Replica::Step(raft::Message message) {
  if (!PassesHold(message) || !succession_.Admit(message)) return;
  judge_.OnHeard(message.from);
  if (std::holds_alternative<raft::TimeoutNow>(message.body))
    election_story_.OnHandOver(message.term);
  pacer_.OnReceived(message);
  core_->Step(std::move(message));
}

void Replica::OnApplied(Index index, Time now) {
  core_->OnApplied(index);
  if (!cluster_clock_.known()) Unpark();  // writes may have waited for it
  const bool follows = core_->role() != raft::Role::kLeader && !core_->leader().none() &&
                       core_->log().TermAt(index) == core_->term();
  cluster_clock_.Observe(io_->applied_time_ms(), now, follows ? core_->term() : Term());
}

void Replica::Work(Time now, uint64_t wall_ms) {
  FollowHold(now);
  CatchUpTicks(now);
  succession_.Work(now);
  PaceCatchUp(now);
  term_times_.OnTerm(core_->term(), static_cast<int64_t>(wall_ms));
  // A new leader, and its first commit, set requests free that should not wait for the next turn.
  for (bool again = true; again;) {
    const auto before = std::pair(last_led_, forwards_.settled_term());
    DispatchWrites(now, wall_ms);
    reads_.Dispatch(/*may_ask=*/!LeadsOnHold());
    CarryOutAll(now);
    again = before != std::pair(last_led_, forwards_.settled_term());
    if (again) Unpark();
  }
  member_changes_.OnTurn();
  membership_.OnTurn();
  core_->TellCommit();
  CarryOutAll(now);
  SendIfDue(now);
  ApplyIfDue(now);
  ReportBacklog();
  proposals_.AnswerCommitted(*core_);
  NoticeEndOfReplay();
  const raft::Hold before = hold_;
  AnswerReads();
  if (hold_ != before) NoticeEndOfReplay();
}

Replica::Time Replica::NextDeadline() const {
  return std::min({next_tick_, round_due_, pacer_.NextDeadline(), apply_due_,
                   succession_.NextDeadline(),
                   core_->holds_back_catch_up() ? next_catch_up_ : Time::max()});
}

bool Replica::AwaitsAnyCompletion() const {
  return core_->log().applying() < core_->commit() || core_->log().Installing() ||
         reads_.await_anything() || !member_changes_.idle();
}

bool Replica::AwaitsAppended() const { return AwaitsAnyCompletion() || core_->WaitsForOwnDisk(); }

bool Replica::AwaitsApplied() const {
  return AwaitsAnyCompletion() || !cluster_clock_.known() || !has_replayed_ ||
         (core_->role() == raft::Role::kLeader && backlog_.awaits_applied());
}

void Replica::CatchUpTicks(Time now) {
  if (now < next_tick_) return;
  // After a long pause of the process one tick is enough: the others did not happen to it, and a
  // burst of them would start an election before the heartbeats that wait are read.
  core_->Tick();
  ticks_without_leader_ = core_->leader().none() ? ticks_without_leader_ + 1 : 0;
  next_tick_ += options_.tick;
  if (next_tick_ <= now) next_tick_ = now + options_.tick;
  Unpark();
  ExpireRequests(now);
  backlog_.OnTick(core_->commit(), io_->applied());
  JudgeHealth();
  FollowPreference();
  MeasureStandbys();
  member_changes_.OnTick(now);
  membership_.OnTick();
}

// A follower that has just got a snapshot lacks many megabytes of the log. Reading and sending them
// at once would keep this thread from its clients.
void Replica::PaceCatchUp(Time now) {
  constexpr uint64_t kPieceBytes = 256 << 10;
  constexpr auto kPause = std::chrono::milliseconds(2);
  if (now < next_catch_up_) return;
  next_catch_up_ = now + kPause;
  core_->AllowCatchUp(kPieceBytes);
}

// --- Writes -----------------------------------------------------------------------------------

void Replica::Unpark() {
  // The parked writes are the older ones.
  MoveAll(&waiting_writes_, &parked_writes_);
  waiting_writes_.swap(parked_writes_);
  reads_.Unpark();
}

// The time for commands that are proposed now; none while a leader can't tell it yet.
std::optional<uint64_t> Replica::Stamp(Time now, uint64_t wall_ms) {
  if (!cluster_clock_.known() && !core_->HasAppliedFormerTerms()) return std::nullopt;
  return cluster_clock_.Stamp(now, wall_ms);
}

// A write for one term has no place in any other, so it must not wait for a leader.
void Replica::RefuseOfOtherTerms() {
  if (Mutated(Mutation::kExpiryAnyTerm)) return;
  const Term leads_in = core_->role() == raft::Role::kLeader ? core_->term() : Term();
  std::erase_if(waiting_writes_, [&](ReplicaWrite& write) {
    if (write.only_in.none() || write.only_in == leads_in) return false;
    failures_.Fail(write.done, ErrNotLeader());
    return true;
  });
}

// A client that was told of a revocation must not see the former leader renew that lease.
bool Replica::MustWaitForFormerLeader(const std::string& command, Time now) const {
  return succession_.MayOverlapFormerLeader(now) &&
         store::HasCommandType(command, store::CommandType::kLeaseRevoke);
}

void Replica::DispatchWrites(Time now, uint64_t wall_ms) {
  if (forwards_.TakeMissed(&parked_writes_)) Unpark();
  RefuseOfOtherTerms();
  ParkBehindEarlierWrites();
  if (WaitsForRound(now) || (waiting_writes_.empty() && forwarded_here_.empty())) return;
  const bool leads = core_->role() == raft::Role::kLeader;
  const std::optional<uint64_t> time_ms = leads ? Stamp(now, wall_ms) : std::nullopt;
  const Index before = core_->last_index();
  for (ForwardedHere& forwarded : forwarded_here_) {
    ProposeForwarded(std::move(forwarded), time_ms, now);
  }
  forwarded_here_.clear();
  if (time_ms) {
    std::erase_if(waiting_writes_, [&](ReplicaWrite& write) {
      if (!MustWaitForFormerLeader(write.command, now) && !IsHeld(write.command)) return false;
      parked_writes_.push_back(std::move(write));
      return true;
    });
    ProposeWrites(*time_ms);
    const Index last = core_->last_index();
    if (last > before) rounds_.OnRound(last - before, last, now);
  } else if (!leads && !core_->leader().none()) {
    ForwardWrites(core_->leader());
  }
  // Without a leader nothing was promised and nothing sent: the write waits for one.
  MoveAll(&waiting_writes_, &parked_writes_);
}

// A sole voter's rounds are cheap, and its log writer gathers what arrives during a sync.
bool Replica::WaitsForRound(Time now) {
  round_due_ = Time::max();
  if (core_->role() != raft::Role::kLeader || core_->membership().voters.size() < 2) return false;
  size_t waiting = waiting_writes_.size();
  for (const ForwardedHere& forwarded : forwarded_here_) waiting += forwarded.commands.size();
  rounds_.OnCommit(core_->commit(), waiting, now);
  const Time due = rounds_.NextRound(waiting);
  if (waiting == 0 || now >= due) return false;
  SmallBatch batch;
  for (const ReplicaWrite& write : waiting_writes_) {
    if (!batch.Add(write.command)) return false;
  }
  for (const ForwardedHere& forwarded : forwarded_here_) {
    for (const std::string& command : forwarded.commands) {
      if (!batch.Add(command)) return false;
    }
  }
  round_due_ = due;
  return true;
}

void Replica::ProposeWrites(uint64_t time_ms) {
  std::vector<Payload> payloads;
  const uint32_t level = io_->feature_level();
  while (!waiting_writes_.empty()) {
    if (store::FeatureLevelOf(waiting_writes_.front().command) > level) {
      failures_.Fail(waiting_writes_.front().done, ErrMembersTooOld());
      waiting_writes_.pop_front();
      continue;
    }
    if (IsTooLargeForNow(waiting_writes_.front().command)) {
      failures_.Fail(waiting_writes_.front().done, log_room_.Refuse());
      waiting_writes_.pop_front();
      continue;
    }
    payloads.clear();
    size_t bytes = 0;
    while (payloads.size() < waiting_writes_.size() && payloads.size() < kProposeCommandsMax &&
           bytes < kProposeBytesMax) {
      std::string& command = waiting_writes_[payloads.size()].command;
      if (store::FeatureLevelOf(command) > level || IsTooLargeForNow(command)) break;
      bytes += command.size();
      store::StampCommandTime(&command, time_ms);
      store::StampCommandRules(&command, level);
      payloads.push_back(std::make_shared<const std::string>(std::move(command)));
    }
    const StatusOr<LogPosition> first = core_->Propose(payloads);
    if (!first.ok() && first.status().code() != Code::kResourceExhausted) {
      // The writes are parked, and need their commands again.
      for (size_t i = 0; i < payloads.size(); ++i) waiting_writes_[i].command = *payloads[i];
      return;
    }
    for (size_t i = 0; i < payloads.size(); ++i) {
      ReplicaWrite& write = waiting_writes_.front();
      if (first.ok()) {
        proposals_.Add({first->index + i, first->term}, &write);
      } else {
        failures_.Fail(write.done, log_room_.Refuse());
      }
      waiting_writes_.pop_front();
    }
    if (first.ok()) counts_.proposals += payloads.size();
  }
}

void Replica::ExpireRequests(Time now) {
  proposals_.Expire(now);
  forwards_.Expire(now);
  std::erase_if(waiting_writes_, [&](ReplicaWrite& write) {
    if (write.deadline > now) return false;
    failures_.Fail(write.done, ErrNoLeader());
    return true;
  });
  std::erase_if(transfers_, [now](const LeadershipTransfer& transfer) {
    if (transfer.deadline > now) return false;
    transfer.done(
        {Code::kUnavailable, "etcdserver: request timed out, leader transfer took too long"});
    return true;
  });
  // Otherwise NoticeEndOfReplay is about to give them the real reason.
  if (Refusal().ok()) {
    ExpireReads(&replay_waiters_, now, ErrCatchingUp());
    ExpireReads(&leader_waiters_, now, ErrNoLeader());
  }
  reads_.Expire(now);
}

// --- What the core wants done -----------------------------------------------------------------

void Replica::CarryOutAll(Time now) {
  while (core_->HasOutput()) CarryOut(core_->TakeOutput(), now);
}

void Replica::CarryOut(raft::Output output, Time now) {
  io_->OnOutput(output);
  if (output.contradiction) {
    ++counts_.contradictions;
    LogEvent(EventKind::kAlarm, LogLevel::kError,
             "node {:x} calls in term {}, but {}. Some members have come back from old copies of "
             "their data, so "
             "acknowledged writes may be missing on either side. This node keeps its data and "
             "takes nothing from "
             "that one. raftkvctl doctor shows the command for each choice",
             output.contradiction->leader.value(), output.contradiction->term.value(),
             output.contradiction->what);
  }
  if (output.append) backlog_.OnAppend(*output.append);
  ReportBacklog();
  if (output.role) CarryOutRole(*output.role);
  if (output.role && Mutated(Mutation::kResendEarly)) forwards_.SettleBefore(core_->term());
  // Before the append: the leader's followers write in parallel with its own disk (thesis 10.2.1).
  for (raft::Message& message : output.send) pacer_.Add(std::move(message), now);
  SendIfDue(now);
  if (output.append) {
    for (const raft::Message& message : output.append->after_sync) pacer_.OnPromised(message);
    if (output.append->cut) ++counts_.log_cuts;
    io_->Append(*std::move(output.append));
  }
  if (output.membership) membership_.OnInForce(*output.membership);
  if (!output.dropped.empty()) proposals_.FailDropped(output.dropped);
  if (output.install) CarryOutInstall(*output.install);
  proposals_.AnswerCommitted(*core_);
  if (output.apply) CarryOutApply(*std::move(output.apply), now);
  reads_.OnOutput(output);
  for (const NodeId to : output.snapshots_wanted) {
    io_->SendSnapshot(to, core_->term(), core_->first_index());
  }
}

void Replica::ReportBacklog() {
  std::optional<BacklogUpdate> update =
      backlog_.TakeUpdate(core_->role() == raft::Role::kLeader, core_->commit(), core_->applied());
  if (update) io_->OnBacklog(*std::move(update));
}

void Replica::SendIfDue(Time now) {
  const std::vector<raft::Message> due = pacer_.Take(core_->membership(), core_->commit(), now);
  if (!due.empty()) io_->Send(due);
}

void Replica::CarryOutApply(raft::ApplyTask task, Time now) {
  store::ApplyBatch& batch = to_apply_;
  const size_t first = batch.entries.size();
  if (first == 0) {
    batch.entries = std::move(task.entries);
    apply_due_ = now + options_.batch_delay;
  } else {
    MoveAll(&task.entries, &batch.entries);
  }
  for (size_t i = first; i < batch.entries.size(); ++i) {
    store::ApplyCallback done;
    if (!proposals_.Take(batch.entries[i], &done)) done = forwards_.Take(batch.entries[i]);
    if (done) batch.waiters.emplace_back(i, std::move(done));
  }
  forwards_.SettleBefore(batch.entries.back().term);
  ApplyIfDue(now);
}

// Waking the apply thread costs more than applying a put, so entries wait while no client does.
void Replica::ApplyIfDue(Time now) {
  if (to_apply_.entries.empty()) return;
  if (now >= apply_due_ || !to_apply_.waiters.empty() || reads_.await_everything() ||
      io_->is_watched() || !IsSmallBatch(to_apply_.entries)) {
    ApplyNow();
  }
}

void Replica::ApplyNow() {
  apply_due_ = Time::max();
  if (!to_apply_.entries.empty()) io_->Apply(std::exchange(to_apply_, {}));
}

// --- Standing and end -------------------------------------------------------------------------

ReplicaStatus Replica::status() const {
  ReplicaStatus status;
  static_cast<ReplicaCounts&>(status) = counts_;
  status.role = core_->role();
  status.term = core_->term();
  status.leader =
      has_leader() && last_led_.term == status.term ? last_led_.leader : core_->leader();
  status.commit = core_->commit();
  status.applied = core_->applied();
  status.first = core_->first_index();
  status.last = core_->last_index();
  status.last_term = core_->log().last_position().term;
  status.durable = core_->durable_index();
  status.held_by_all = core_->held_by_all();
  status.proposals_failed = failures_.count();
  status.proposals_pending = proposals_.size() + forwards_.size() + parked_writes_.size();
  status.forwarded = forwards_.sent();
  status.reads = reads_.confirmed_count();
  status.peers = core_->Peers();
  status.membership = membership_.in_force();
  status.lost_acknowledged = core_->acknowledged().lost();
  status.unheard_members = judge_.UnheardMembers();
  status.lineage = core_->outline().lineage;
  status.is_contradicted = core_->is_contradicted();
  status.standbys = standbys_;
  status.term_times = term_times_;
  status.clock = cluster_clock_;
  status.apply_lag = apply_lag();
  return status;
}

void Replica::FailEverything() {
  ApplyNow();  // so that a clean stop leaves nothing to replay
  MoveAll(&parked_writes_, &waiting_writes_);
  for (ReplicaWrite& write : waiting_writes_) failures_.Fail(write.done, ErrStopped());
  proposals_.FailUpTo(Index(UINT64_MAX), OutcomeUnknown(ErrStopped()));
  forwards_.FailAll(OutcomeUnknown(ErrStopped()));
  reads_.FailAll(ErrStopped());
  MoveAll(&leader_waiters_, &replay_waiters_);
  for (const ReplicaRead& read : std::exchange(replay_waiters_, {})) read.ready(ErrStopped());
  for (LeadershipTransfer& transfer : transfers_) transfer.done(ErrStopped());
  member_changes_.FailAll(ErrStopped());
}

}  // namespace raftkv::server
