// Decides when a leader proposes the small writes that wait.
//
// A round of replication costs the cluster about as much for ten writes as for one. So while several
// clients write, a round begins only when the previous one is committed, and then only after a pause
// that grows with the time of a commit. Nobody waits after a quiet moment, or once all clients that
// have been writing are waiting. A single client is thus never delayed.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>

#include "common/types.h"

namespace raftkv::server {

// Use a new one for each term. Not thread-safe.
class RoundPacer {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // A round may always begin `spacing_max` after the previous one began.
  explicit RoundPacer(std::chrono::microseconds spacing_max) : spacing_max_(spacing_max) {}

  // Returns when a round with `waiting` writes may begin. An earlier commit may bring that forward.
  Time NextRound(size_t waiting) const;

  // Reports a round of `writes` entries, up to `last`.
  void OnRound(size_t writes, Index last, Time now);
  // Reports the commit index, and how many writes wait for the next round.
  void OnCommit(Index commit, size_t waiting, Time now);

 private:
  std::chrono::microseconds spacing_max_;
  Time last_round_ = Time::min();
  // The oldest round that is not committed, if any: its last entry and its start. `under_way_` also
  // counts the writes of later rounds.
  Index awaited_;
  Time awaited_since_;
  size_t under_way_ = 0;
  Time::duration commit_time_{};  // a moving average
  // How many writes were in progress at each of the last commits.
  std::array<size_t, 8> writers_{};
  size_t commits_ = 0;
};

}  // namespace raftkv::server
