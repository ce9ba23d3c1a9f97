// Tells a member's surroundings which configuration is in force, when it is committed, and when the
// member itself has been removed.
#pragma once

#include <cstdint>
#include <memory>

#include "common/events/events.h"
#include "raft/core.h"
#include "server/replica/replica_io.h"

namespace raftkv::server {

class MembershipNotices {
 public:
  MembershipNotices(const raft::Core* core, ReplicaIo* io) : core_(core), io_(io) {}

  void OnInForce(const Membership& membership) {
    in_force_ = std::make_shared<const Membership>(membership);
    is_commit_reported_ = false;
    LogEvent(EventKind::kMembers, LogLevel::kInfo, "configuration in force: {}",
             ToString(membership));
    io_->OnMembershipChange(membership);
  }
  void OnTurn() {
    if (is_commit_reported_ || !IsCommitted()) return;
    is_commit_reported_ = true;
    io_->OnMembershipCommitted(*in_force_);
  }
  void OnTick() {
    if (!IsCommitted() || !core_->membership().removed.contains(core_->id())) return;
    if (++ticks_since_removed_ == kFarewellTicks) io_->OnRemoved();
  }

  const std::shared_ptr<const Membership>& in_force() const { return in_force_; }

 private:
  // A member that was removed goes on for so many ticks: as the leader it must still tell the others
  // that its removal is committed.
  static constexpr uint32_t kFarewellTicks = 10;

  bool IsCommitted() const { return core_->commit() >= core_->config_index(); }

  const raft::Core* const core_;
  ReplicaIo* const io_;
  std::shared_ptr<const Membership> in_force_;
  bool is_commit_reported_ = false;
  uint32_t ticks_since_removed_ = 0;
};

}  // namespace raftkv::server
