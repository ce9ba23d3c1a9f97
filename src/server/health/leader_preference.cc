#include "server/health/leader_preference.h"

#include <algorithm>
#include <set>
#include <utility>

namespace raftkv::server {

void LeaderPreference::Tick(const Membership& members, NodeId leader, const Test& is_fit) {
  now_ += tick_;
  std::erase_if(peers_, [&members](const auto& peer) { return !members.Contains(peer.first); });
  for (const NodeId id : members.All()) {
    if (id == self_) continue;
    Peer& peer = peers_.try_emplace(id, Peer{now_, kFirstWait * unit_}).first->second;
    if (!is_fit(id)) peer.fit_since = now_;
  }
  if (!leader.none() && leader != leader_) OnNewLeader(members, leader);
}

void LeaderPreference::OnNewLeader(const Membership& members, NodeId leader) {
  const uint8_t priority = members.InfoOf(leader_).leader_priority;
  // Handing over to a higher priority is no failure.
  const auto former = peers_.find(leader_);
  if (former != peers_.end() && priority > 0 &&
      priority >= members.InfoOf(leader).leader_priority) {
    Peer& peer = former->second;
    peer.fit_since = now_;
    if (now_ - leader_since_ < kStableTerm * unit_) {
      BackOff(&peer);
    } else {
      peer.wait = kFirstWait * unit_;
    }
  }
  if (peers_.contains(leader)) peers_.at(leader).was_offered = false;
  is_pinned_ = leader == self_ && asked_at_ && now_ - *asked_at_ < 3 * unit_;
  asked_at_.reset();
  leader_ = leader;
  leader_since_ = now_;
}

void LeaderPreference::BackOff(Peer* peer) const {
  peer->wait = std::min(2 * peer->wait, kLongestWait * unit_);
}

NodeId LeaderPreference::TakeSuccessor(const Membership& members, const Test& is_caught_up) {
  if (is_pinned_ || leader_ != self_ || members.IsJoint()) return {};
  NodeId successor;
  uint8_t highest = members.InfoOf(self_).leader_priority;
  for (const auto& [id, peer] : peers_) {
    const uint8_t priority = members.InfoOf(id).leader_priority;
    if (priority <= highest || !members.IsVoter(id) || now_ - peer.fit_since < peer.wait ||
        !is_caught_up(id)) {
      continue;
    }
    successor = id;
    highest = priority;
  }
  if (successor.none()) return {};
  // Writes wait during a transfer, so one that fails must not be repeated soon.
  Peer& peer = peers_.at(successor);
  peer.fit_since = now_;
  if (std::exchange(peer.was_offered, true)) BackOff(&peer);
  return successor;
}

void LeaderPreference::OnAskedToLead() {
  asked_at_ = now_;
  if (leader_ == self_) is_pinned_ = true;
}

void LeaderPreference::Reset() {
  is_pinned_ = false;
  asked_at_.reset();
  for (auto& [id, peer] : peers_) peer = {peer.fit_since, kFirstWait * unit_};
}

}  // namespace raftkv::server
