// Decides when a replica's applied state may be read: by a linearizable read, and after a start by
// any call.
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"
#include "server/replica/replica.h"

namespace raftkv::server {
namespace {

// How long a member that starts waits for a leader, before it acts as if there were none.
constexpr uint64_t kElectionTimeoutsToWait = 3;

}  // namespace

// Here and not by the state machine, which would be held up. While a read waits, each batch
// that was applied is followed by a call of Work.
void Replica::AnswerReads() {
  const Index applied = Mutated(Mutation::kReadBeforeApply) ? Index(UINT64_MAX) : io_->applied();
  reads_.Answer(applied, [&](ReadNeeds needs) { return HasAppliedEnough(needs, applied); });
}

bool Replica::HasAppliedEnough(ReadNeeds needs, Index applied) const {
  if (needs == ReadNeeds::kSettings) return applied >= backlog_.last_setting();
  if (needs == ReadNeeds::kRights) return applied >= backlog_.last_rights_change();
  return needs == ReadNeeds::kReadiness && applied >= backlog_.replay_to() && IsOnlyBusy();
}

// All members apply a large entry at the same time. If that failed their probes, a load balancer
// would drop them all, and their clients' renewals with them.
bool Replica::IsOnlyBusy() const {
  const auto lag = apply_lag();
  return lag >= options_.tick && lag < judge_.limits().busy_max && !judge_.is_catching_up() &&
         judge_.health() == Health();
}

bool Replica::awaits_first_leader() const {
  return last_led_.leader.none() &&
         ticks_without_leader_ < kElectionTimeoutsToWait * options_.election_ticks;
}

bool Replica::IsSoleVoter() const {
  const Membership& members = core_->membership();
  return members.voters.size() == 1 && members.IsVoter(core_->id()) && !members.IsJoint();
}

bool Replica::IsAlone() const {
  return !IsSoleVoter() && core_->leader().none() &&
         ticks_without_leader_ >= kElectionTimeoutsToWait * options_.election_ticks;
}

// After a power failure, any entry of the log may have been applied before, and only a leader can
// tell which. If none appears, the member goes by what it knows to be committed, because operators
// need its data most when the majority is gone.
void Replica::NoticeEndOfReplay() {
  const Status refusal = Refusal();
  const bool withholds = !refusal.ok() || (hold_ != raft::Hold::kNone && !IsAlone());
  if (std::exchange(is_withheld_, withholds) != withholds) io_->OnReplayed();
  if (!refusal.ok()) {
    MoveAll(&leader_waiters_, &replay_waiters_);
    for (const ReplicaRead& read : std::exchange(replay_waiters_, {})) read.ready(refusal);
  }
  if (withholds) return;

  if (!awaits_first_leader()) {
    if (has_leader()) MoveAll(&leader_waiters_, &replay_waiters_);
    for (const ReplicaRead& read : std::exchange(leader_waiters_, {})) read.ready(ErrNoLeader());
  }
  if (!has_replayed_) {
    const Index applied = io_->applied();
    // An entry of a later term follows all committed entries of earlier terms.
    const bool is_certain = applied >= last_at_start_.index ||
                            core_->log().TermAt(applied).value_or(Term()) > last_at_start_.term;
    if (!is_certain && (!IsAlone() || applied < core_->commit())) return;
    if (!is_certain) {
      LogWarning("no leader says whether the entries after {} are committed: serving without them",
                 applied.value());
    }
    has_replayed_ = true;
    io_->OnReplayed();
  }
  for (const ReplicaRead& read : std::exchange(replay_waiters_, {})) read.ready(Status::Ok());
}

}  // namespace raftkv::server
