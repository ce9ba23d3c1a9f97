// Makes the decisions of Upkeep, as functions of what it observes.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>

#include "common/types.h"
#include "raft/core.h"

namespace raftkv::server {

// Measures how much of a growing total (bytes of entries, or time spent applying them) lies between
// two applied positions. It samples the total from time to time. Everything between two samples
// counts as after the earlier one, so the answer is never too low.
class ReplayMeter {
 public:
  // Records that the total was `total` when the applied index was `applied`.
  void Sample(Index applied, uint64_t total);
  // Returns how much was added after the position `durable`.
  uint64_t After(Index durable);
  // Returns an index such that all entries up to it lie at least `amount` before the last sample,
  // or none if that is not known. Forgets older samples.
  Index Back(uint64_t amount);

 private:
  struct Point {
    Index applied;
    uint64_t total = 0;
  };
  std::deque<Point> points_;
};

struct FlushLimits {
  uint64_t entries_max = 0;
  uint64_t bytes_max = 0;
  // A limit on entries alone is not enough, because an entry may be a single put or a transaction
  // of a hundred. The time that applying them took is the best estimate of the time to replay them.
  uint64_t apply_us_max = 0;
};

// Measures what a restart would have to replay, in addition to the number of entries.
struct ReplayCost {
  uint64_t bytes = 0;
  uint64_t apply_us = 0;
};

// Returns whether a restart would have to replay too much.
bool FlushIsDue(const FlushLimits& limits, Index applied, Index durable, const ReplayCost& cost);

// Returns the first entry of a leader's log that one of its followers may still ask for, or none. A
// follower that needs entries from before the log gets a snapshot in any case. A follower that has
// not answered yet may need all of the log, which begins at `log_first`.
Index FirstNeeded(std::span<const raft::PeerStatus> followers, Index log_first);

struct CutState {
  Index first;  // first index of the log
  Index durable_applied;
  uint64_t tail = 0;      // entries to keep before durable_applied
  uint64_t step_min = 1;  // delete at least this many entries
  uint64_t step_max = 0;  // and at most this many at a time
};

// Returns the index up to which log entries should be deleted now, or none. Each deletion costs a
// synced write, so small ones wait. Large ones are done in steps, to limit how much one of them
// deletes.
Index CutTarget(const CutState& state);

}  // namespace raftkv::server
