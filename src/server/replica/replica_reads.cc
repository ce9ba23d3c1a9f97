// A replica's linearizable reads: each gets a read index from a quorum, and waits until that index
// is applied here. After a start, all other calls wait too, for the replay of the log.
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

void Replica::DispatchReads() {
  if (waiting_reads_.empty()) return;
  if (LeadsOnHold()) return MoveAll(&waiting_reads_, &parked_reads_);
  const StatusOr<raft::ReadToken> token = core_->ReadIndex();
  if (token.ok()) {
    reads_[*token] = std::exchange(waiting_reads_, {});
  } else {
    MoveAll(&waiting_reads_, &parked_reads_);
  }
}

// Here and not by the state machine, which would be held up. While a read waits, each batch
// that was applied is followed by a call of Work.
void Replica::AnswerReads() {
  const Index applied = Mutated(Mutation::kReadBeforeApply) ? Index(UINT64_MAX) : io_->applied();
  while (!confirmed_reads_.empty() && confirmed_reads_.begin()->first <= applied) {
    const auto node = confirmed_reads_.extract(confirmed_reads_.begin());
    for (const ReplicaRead& read : node.mapped()) read.ready(Status::Ok());
  }
  std::erase_if(partial_reads_, [&](const std::pair<Index, ReplicaRead>& each) {
    const auto& [index, read] = each;
    // Only a log that has the committed entries can tell which of them the read needs.
    const bool is_ready =
        applied >= index || (core_->commit() >= index && HasAppliedEnough(read.needs, applied));
    if (is_ready) read.ready(Status::Ok());
    return is_ready;
  });
}

bool Replica::HasAppliedEnough(ReadNeeds needs, Index applied) const {
  if (needs == ReadNeeds::kSettings) return applied >= backlog_.last_setting();
  if (needs == ReadNeeds::kRights) return applied >= backlog_.last_rights_change();
  return needs == ReadNeeds::kReadiness && applied >= backlog_.replay_to() && IsOnlyBusy();
}

// All members apply a large entry at the same time. If that failed their probes, a load balancer
// would drop them all, and their clients' renewals with them.
bool Replica::IsOnlyBusy() const {
  const auto lag = options_.tick * static_cast<int64_t>(backlog_.lag_ticks());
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

void Replica::CarryOutReads(const raft::Output& output) {
  for (const raft::ReadReady& ready : output.reads) {
    auto node = reads_.extract(ready.token);
    if (node.empty()) continue;
    for (const ReplicaRead& read : node.mapped()) reads_confirmed_ += read.count;
    std::erase_if(node.mapped(), [&](const ReplicaRead& read) {
      if (read.needs == ReadNeeds::kEverything) return false;
      partial_reads_.emplace_back(read.needs == ReadNeeds::kNothing ? Index() : ready.index, read);
      return true;
    });
    if (!node.mapped().empty()) confirmed_reads_.emplace(ready.index, std::move(node.mapped()));
  }
  for (const raft::ReadToken token : output.failed_reads) {
    auto node = reads_.extract(token);
    if (!node.empty()) MoveAll(&node.mapped(), &parked_reads_);
  }
}

void Replica::ExpireReads(Time now) {
  const auto expire = [now](std::vector<ReplicaRead>* reads, const Status& status) {
    std::erase_if(*reads, [&](const ReplicaRead& read) {
      if (read.deadline > now) return false;
      read.ready(status);
      return true;
    });
    return reads->empty();
  };
  // Otherwise NoticeEndOfReplay is about to give them the real reason.
  if (Refusal().ok()) {
    expire(&replay_waiters_, ErrCatchingUp());
    expire(&leader_waiters_, ErrNoLeader());
  }
  std::erase_if(partial_reads_, [now](const std::pair<Index, ReplicaRead>& each) {
    if (each.second.deadline > now) return false;
    each.second.ready(ErrTimeout());
    return true;
  });
  expire(&waiting_reads_, core_->leader().none() ? ErrNoLeader() : ErrTimeout());
  // Kept even when nobody waits any more: the core still has the token.
  for (auto& [token, reads] : reads_) expire(&reads, ErrTimeout());
  // What a quorum has may be long in coming here: in a snapshot, or behind a partition.
  for (auto it = confirmed_reads_.begin(); it != confirmed_reads_.end();) {
    it = expire(&it->second, ErrTimeout()) ? confirmed_reads_.erase(it) : std::next(it);
  }
}

}  // namespace raftkv::server
