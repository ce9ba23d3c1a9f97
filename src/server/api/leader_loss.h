// Detects that there has been no leader for too long, for streams whose clients require one
// (metadata `hasleader`).
#pragma once

#include <cstdint>
#include <utility>

namespace raftkv::server {

// Counts the checks in a row that found no leader. One object serves all streams of a service. Not
// thread-safe.
class LeaderLoss {
 public:
  // Records one check; call it once in each election timeout. Returns true, and restarts the count,
  // if this check and the two before it found no leader. The caller must then end the streams that
  // require a leader, with ErrNoLeader. `leader_changes` shows a leader that came and went in between.
  bool Tick(bool has_leader, uint64_t leader_changes) {
    if (std::exchange(leader_changes_, leader_changes) != leader_changes) misses_ = 0;
    misses_ = has_leader ? 0 : misses_ + 1;
    if (misses_ < kMissesMax) return false;
    misses_ = 0;
    return true;
  }

 private:
  // As in etcd: an election takes one or two timeouts, and clients should not notice it.
  static constexpr int kMissesMax = 3;

  int misses_ = 0;
  uint64_t leader_changes_ = 0;
};

}  // namespace raftkv::server
