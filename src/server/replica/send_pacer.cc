#include "server/replica/send_pacer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/quorum.h"
#include "server/replica/batch_limits.h"

namespace raftkv::server {
namespace {

constexpr uint32_t kBackoffMax = 1023;

Index LastOf(const raft::AppendRequest& request) {
  return request.previous.index + request.entries.size();
}

// Returns the index that `message` acknowledges, or none.
Index Acknowledged(const raft::Message& message) {
  const auto* response = std::get_if<raft::AppendResponse>(&message.body);
  return response == nullptr || response->rejected ? Index() : response->match;
}

// Adds `next` to `held` if it continues where that ends, and returns whether it did.
bool Join(raft::Message* held, raft::Message* next) {
  auto* const first = std::get_if<raft::AppendRequest>(&held->body);
  auto* const second = std::get_if<raft::AppendRequest>(&next->body);
  if (first == nullptr || second == nullptr || held->term != next->term ||
      LastOf(*first) != second->previous.index || !IsSmallBatch(first->entries) ||
      !IsSmallBatch(second->entries)) {
    return false;
  }
  std::ranges::move(second->entries, std::back_inserter(first->entries));
  second->previous = first->previous;
  second->entries = std::move(first->entries);
  *first = std::move(*second);
  return true;
}

}  // namespace

const raft::AppendRequest* SendPacer::Peer::HeldEntries() const {
  const auto* request = held ? std::get_if<raft::AppendRequest>(&held->body) : nullptr;
  return request != nullptr && !request->entries.empty() ? request : nullptr;
}

bool SendPacer::Peer::MustSendNow() const {
  const auto* request = held ? std::get_if<raft::AppendRequest>(&held->body) : nullptr;
  if (is_urgent || request == nullptr) return is_urgent;
  if (!IsSmallBatch(request->entries)) return true;
  // The follower needs its clients' entries, and then their commit.
  return !awaited.empty() &&
         (request->previous.index < awaited.back() || request->commit >= awaited.front());
}

void SendPacer::OnReceived(const raft::Message& message) {
  const Index stored = Acknowledged(message);
  if (stored.none()) return;
  if (const auto peer = peers_.find(message.from); peer != peers_.end()) {
    peer->second.stored = stored;
  }
}

void SendPacer::OnPromised(const raft::Message& message) {
  const Index promised = Acknowledged(message);
  if (promised.none()) return;
  Peer& peer = peers_[message.to];
  peer.promised = std::max(peer.promised, promised);
  const Index held = peer.held ? Acknowledged(*peer.held) : Index();
  if (!held.none() && held <= promised) peer.held.reset();
}

void SendPacer::OnRoleChange() {
  for (auto& [id, peer] : peers_) Release(&peer);
  peers_.clear();
  backoff_ = backoff_left_ = 0;
}

void SendPacer::Add(raft::Message message, Time now) {
  Peer& peer = peers_[message.to];
  const Index acknowledged = Acknowledged(message);
  const bool may_wait = std::holds_alternative<raft::AppendRequest>(message.body) ||
                        (!acknowledged.none() && acknowledged <= peer.promised);
  if (peer.held && Join(&*peer.held, &message)) return;
  if (peer.held || !may_wait) peer.is_urgent = true;
  Release(&peer);
  peer.held = std::move(message);
  peer.due = now + delay_;
}

std::vector<raft::Message> SendPacer::Take(const Membership& membership, Index commit, Time now) {
  bool holds_entries = false;
  for (auto& [id, peer] : peers_) {
    if (peer.held && (peer.MustSendNow() || now >= peer.due)) ReleaseAndLearn(&peer, commit, now);
    peer.is_urgent = false;
    holds_entries = holds_entries || peer.HeldEntries() != nullptr;
  }
  if (holds_entries && backoff_left_ > 0) {
    --backoff_left_;
    for (auto& [id, peer] : peers_) {
      if (peer.HeldEntries() != nullptr) Release(&peer);
    }
  } else if (holds_entries) {
    ReleaseForMajority(membership);
  }
  return std::exchange(ready_, {});
}

SendPacer::Time SendPacer::NextDeadline() const {
  Time deadline = Time::max();
  for (const auto& [id, peer] : peers_) {
    if (peer.held) deadline = std::min(deadline, peer.due);
  }
  return deadline;
}

void SendPacer::Release(Peer* peer) {
  if (!peer->held) return;
  if (const auto* request = std::get_if<raft::AppendRequest>(&peer->held->body)) {
    peer->sent = LastOf(*request);
    const Index told = std::min(request->commit, peer->sent);
    while (!peer->awaited.empty() && peer->awaited.front() <= told) peer->awaited.pop_front();
  }
  ready_.push_back(*std::exchange(peer->held, std::nullopt));
}

void SendPacer::ReleaseAndLearn(Peer* peer, Index commit, Time now) {
  if (const raft::AppendRequest* request = peer->HeldEntries()) {
    const bool has_waited = peer->due < now + delay_;
    if (has_waited && request->previous.index < commit) {
      backoff_ = 0;
    } else if (now >= peer->due) {
      backoff_left_ = backoff_ = std::min(8 * backoff_ + 7, kBackoffMax);
    }
  }
  Release(peer);
}

// Chooses the followers that have stored most, because they are up and quick.
void SendPacer::ReleaseForMajority(const Membership& membership) {
  Index last;
  for (const auto& [id, peer] : peers_) {
    if (const raft::AppendRequest* request = peer.HeldEntries()) {
      last = std::max(last, LastOf(*request));
    }
  }
  const auto has_all = [this, last](NodeId id) {
    const auto peer = peers_.find(id);
    return id == self_ || (peer != peers_.end() && peer->second.sent >= last);
  };
  while (!raft::HasQuorum(membership, has_all)) {
    Peer* best = nullptr;
    for (auto& [id, peer] : peers_) {
      if (peer.HeldEntries() == nullptr || !membership.IsVoter(id)) continue;
      if (best == nullptr || peer.stored > best->stored) best = &peer;
    }
    if (best == nullptr) return;
    Release(best);
  }
}

}  // namespace raftkv::server
