#include "server/upkeep/catch_up_hold.h"

#include <utility>

namespace raftkv::server {

bool CatchUpHold::Step(uint64_t delivered, std::span<const raft::PeerStatus> followers,
                       Index commit, Time now) {
  // Under load, even a follower that keeps up lacks the newest entries.
  const Index recent = std::exchange(commit_before_, commit);
  // `followers` may not show the newest delivery yet.
  bool holds = std::exchange(delivered_before_, delivered) != delivered;
  std::map<NodeId, Follower> still;
  for (const raft::PeerStatus& peer : followers) {
    if (peer.state == "snapshot") {
      still[peer.id] = {.next = peer.next};
      continue;
    }
    const auto known = followers_.find(peer.id);
    if (known == followers_.end() || peer.match >= recent) continue;
    Follower follower = known->second;
    if (peer.next <= follower.next) continue;  // the snapshot has failed
    const uint64_t behind = commit - peer.match;
    if (behind < follower.least_behind) follower = {follower.next, behind, now};
    if (now - follower.gained_at >= kPatience) continue;
    still[peer.id] = follower;
    holds = true;
  }
  followers_ = std::move(still);
  return holds;
}

}  // namespace raftkv::server
