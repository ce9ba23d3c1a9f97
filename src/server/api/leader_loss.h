// Tells streams whose clients want a leader (metadata `hasleader`) when there has been none for too
// long.
#pragma once

namespace raftkv::server {

// Counts the checks in a row that found no leader. One object serves all streams of a service. Not
// thread-safe.
class LeaderLoss {
 public:
  // Call it once in each election timeout. Returns true when this check and the two before it found
  // no leader: end the streams that want one, with ErrNoLeader. It then counts anew.
  bool Tick(bool has_leader) {
    misses_ = has_leader ? 0 : misses_ + 1;
    if (misses_ < kMissesMax) return false;
    misses_ = 0;
    return true;
  }

 private:
  // As in etcd: an election takes one or two timeouts, and clients should not notice it.
  static constexpr int kMissesMax = 3;

  int misses_ = 0;
};

}  // namespace raftkv::server
