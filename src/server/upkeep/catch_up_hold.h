// Decides how long a leader keeps its whole log for followers that get a snapshot.
//
// A large snapshot takes minutes, and the follower then needs all entries that were written
// meanwhile. If the leader deleted them as usual, it would have to send one snapshot after the other.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <span>

#include "common/types.h"
#include "raft/core.h"

namespace raftkv::server {

// Not thread-safe.
class CatchUpHold {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // A follower that has not gained on the leader for so long no longer holds the log.
  static constexpr std::chrono::seconds kPatience{30};

  // Returns whether a follower that got a snapshot is still catching up. Call it regularly.
  // `delivered` counts the snapshots that this member has delivered.
  bool Step(uint64_t delivered, std::span<const raft::PeerStatus> followers, Index commit,
            Time now);

 private:
  struct Follower {
    Index next;                          // the entry for which it needed a snapshot
    uint64_t least_behind = UINT64_MAX;  // in entries
    Time gained_at;
  };

  std::map<NodeId, Follower> followers_;
  // At the previous step.
  Index commit_before_;
  uint64_t delivered_before_ = 0;
};

}  // namespace raftkv::server
