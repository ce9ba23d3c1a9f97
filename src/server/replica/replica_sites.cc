// A replica's part in a cluster with sites: the preferred leader, and the lag of the standbys.
#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "server/replica/replica.h"
#include "server/replica/site_rules.h"
#include "store/records/command.h"

namespace raftkv::server {

void Replica::FollowPreference() {
  const Membership& members = core_->membership();
  preference_.Tick(members, core_->leader(), [this](NodeId id) { return judge_.IsFit(id); });
  if (core_->role() != raft::Role::kLeader) return;
  for (const LeadershipTransfer& transfer : transfers_) AskToLead(transfer);
  if (!core_->transfer_target().none() || !member_changes_.idle() || LeadsOnHold()) return;
  const NodeId successor =
      preference_.TakeSuccessor(members, [this](NodeId id) { return core_->IsCaughtUp(id); });
  if (successor.none() || !core_->TransferLeadership(successor).ok()) return;
  LogEvent(EventKind::kElection, LogLevel::kInfo,
           "handing leadership to {:x}, because that member is preferred", successor.value());
}

// The note takes the same link as the message that starts the election, so it arrives first.
void Replica::AskToLead(const LeadershipTransfer& transfer) {
  const NodeId target = transfer.target;
  const Membership& members = core_->membership();
  if (!transfer.outranks_preference || !members.IsVoter(target) || !members.HasPlacements()) return;
  if (target == core_->id()) return preference_.OnAskedToLead();
  HealthNote note = judge_.LastNoteTo(target);
  note.asks_to_lead = true;
  io_->SendHealthNote(target, note);
}

// Followers keep the times too, so that a new leader knows for how long a standby has been behind.
void Replica::MeasureStandbys() {
  const Membership& members = core_->membership();
  standbys_.reset();
  if (std::ranges::none_of(members.learners, [&](NodeId id) { return members.IsStandby(id); }))
    return;
  const Index commit = core_->commit();
  commit_times_.OnTick(commit, core_->held_by_all());
  if (core_->role() != raft::Role::kLeader) return;
  const ClusterView view = member_changes_.View();
  std::vector<StandbyStatus> standbys;
  for (const raft::PeerStatus& peer : core_->Peers()) {
    if (!members.IsStandby(peer.id)) continue;
    const bool is_heard = view.active.contains(peer.id);
    // A new leader knows nothing of a member that is down, except what former leaders have said.
    const Index last =
        !is_heard && peer.match.none() ? commit_times_.once_held_by_all() : peer.match;
    standbys.push_back({peer.id, commit - std::min(last, commit),
                        options_.tick * static_cast<int64_t>(commit_times_.TicksBehind(last)),
                        is_heard, IsReadyToVote(view, peer.id)});
  }
  standbys_ = std::make_shared<const std::vector<StandbyStatus>>(std::move(standbys));
}

}  // namespace raftkv::server
