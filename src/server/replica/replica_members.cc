// A replica's part in what changes seldom: who leads, the configuration, snapshots.
#include <utility>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "common/log.h"
#include "server/replica/replica.h"

namespace raftkv::server {

void Replica::CarryOutRole(const raft::RoleChange& change) {
  LogInfo("raft role={} term={} leader={:x}", raft::RoleName(change.role), change.term.value(),
          change.leader.value());
  election_story_.OnLeaderGone(succession_.gone_term());
  if (const std::string told = election_story_.Tell(core_->id(), change); !told.empty())
    RecordEvent(EventKind::kElection, change.leader.none() ? LogLevel::kWarning : LogLevel::kInfo,
                told);
  if (change.leader != leader_ && !change.leader.none()) ++counts_.leader_changes;
  leader_ = change.leader;
  if (!leader_.none()) {
    last_led_ = change;
    ticks_without_leader_ = 0;
  }
  rounds_ = RoundPacer(options_.round_spacing_max);
  pacer_.OnRoleChange();
  std::erase_if(transfers_, [&](const LeadershipTransfer& transfer) {
    const bool moved = !change.leader.none() && change.leader != core_->id() &&
                       (transfer.target.none() || change.leader == transfer.target);
    if (moved) transfer.done(Status::Ok());
    return moved;
  });
  Unpark();
  io_->OnRoleChange(change);
}

bool Replica::has_leader() const {
  constexpr uint64_t kElectionTicksBridged = 3;
  if (!core_->leader().none()) return true;
  const bool has_lost_majority = last_led_.leader == core_->id() && last_led_.term == core_->term();
  return !last_led_.leader.none() && !has_lost_majority &&
         ticks_without_leader_ < kElectionTicksBridged;
}

void Replica::TransferLeadership(LeadershipTransfer transfer) {
  if (core_->role() != raft::Role::kLeader) {
    transfer.done(ErrNotLeader());
    return;
  }
  AskToLead(transfer);
  if (transfer.target == core_->id()) {
    transfer.done(Status::Ok());
    return;
  }
  const Status begun = core_->TransferLeadership(transfer.target);
  if (!begun.ok()) {
    transfer.done(begun);
    return;
  }
  RecordEvent(
      EventKind::kElection, LogLevel::kInfo,
      fmt::format("was asked to hand leadership to {:x}", core_->transfer_target().value()));
  transfers_.push_back(std::move(transfer));
}

bool Replica::OnSnapshotReady(NodeId from, Term term, raft::SnapshotMeta snapshot) {
  const uint64_t id = snapshot.id;
  core_->Step({from, core_->id(), term, raft::InstallSnapshot{std::move(snapshot)}});
  return core_->installing().has_value() && core_->installing()->id == id;
}

void Replica::CarryOutInstall(const raft::SnapshotMeta& snapshot) {
  LogEvent(EventKind::kRepair, LogLevel::kInfo, "installing a snapshot index={} term={} staged={}",
           snapshot.last.index.value(), snapshot.last.term.value(), snapshot.id);
  ++counts_.snapshots_installed;
  // The snapshot may hold these writes, but not their answers. Of those that were sent to the
  // leader it is not even known whether they are in it or come after it.
  const Status unknown = OutcomeUnknown(ErrTimeoutLeaderFail());
  proposals_.FailUpTo(snapshot.last.index, unknown);
  forwards_.FailAll(unknown);
  ApplyNow();
  io_->Install(snapshot);
}

}  // namespace raftkv::server
