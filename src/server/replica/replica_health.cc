// A replica's part in its health: it gives the judge the facts, and acts on the verdict.
#include "common/events/events.h"
#include "server/replica/replica.h"

namespace raftkv::server {

// The judge decides only at a tick. But a member that has a leader again says that it is ready, and so
// must serve.
Health Replica::health() const {
  const Health judged = judge_.health();
  return judged.state == HealthState::kCutOff && has_leader() ? Health() : judged;
}

void Replica::JudgeHealth() {
  const Health before = judge_.health();
  const HealthFacts facts{.membership = &core_->membership(),
                          .leader = core_->leader(),
                          .commit = core_->commit(),
                          .durable = core_->durable_index(),
                          .applied = core_->applied(),
                          .installs_snapshot = core_->installing().has_value(),
                          .work = io_->SampleWork(),
                          .is_contradicted = core_->is_contradicted(),
                          .apply_lag = apply_lag()};
  for (const auto& [to, note] : judge_.Tick(facts)) io_->SendHealthNote(to, note);
  const Health health = judge_.health();
  if (health != before) {
    if (health == Health()) {
      LogEvent(EventKind::kHealth, LogLevel::kInfo, "health state=ok: this member has recovered");
    } else {
      LogEvent(EventKind::kHealth, LogLevel::kWarning, "{}", LogLineFor(health));
    }
    io_->OnHealthChange(health);
  }
  // What waits here would time out, so its clients may as well try another member now.
  if (health.is_stuck() && !before.is_stuck()) ExpireRequests(Time::max());
  if (health.is_sick()) HandOverIfLeading();
}

// The followers still get heartbeats, so none of them would start an election by itself.
void Replica::HandOverIfLeading() {
  if (core_->role() != raft::Role::kLeader || !core_->transfer_target().none()) return;
  const NodeId successor = judge_.TakeSuccessor(core_->Peers());
  if (successor.none() || !core_->TransferLeadership(successor).ok()) return;
  ++counts_.hand_overs;
  LogEvent(EventKind::kElection, LogLevel::kWarning,
           "handing leadership to {:x}, because this member is {}", successor.value(),
           NameOf(judge_.health().state));
}

}  // namespace raftkv::server
