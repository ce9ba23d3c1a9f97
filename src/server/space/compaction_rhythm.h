// Notices whether history is compacted regularly, by whomever. One compaction by hand says nothing
// about the next.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "common/machine/mutex.h"

namespace raftkv::server {

// Thread-safe. It has no clock.
class CompactionRhythm {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Call it often.
  void Step(Time now, int64_t compact_revision) {
    const MutexLock lock(&mutex_);
    if (compact_revision_ && compact_revision != *compact_revision_) seen_.push_back(now);
    if (seen_.size() > kSeenNeeded) seen_.pop_front();
    compact_revision_ = compact_revision;
  }

  // Returns the time between compactions, or 0 if they are too few, irregular, or have stopped.
  std::chrono::milliseconds Interval(Time now) const {
    const MutexLock lock(&mutex_);
    if (seen_.size() < kSeenNeeded) return {};
    const auto interval = std::max(seen_[1] - seen_[0], seen_[2] - seen_[1]);
    const auto shorter = seen_[2] - seen_[0] - interval;
    if (interval > 3 * shorter || now - seen_.back() > 2 * interval) return {};
    return std::chrono::ceil<std::chrono::milliseconds>(interval);
  }

 private:
  static constexpr size_t kSeenNeeded = 3;

  mutable Mutex mutex_;
  std::optional<int64_t> compact_revision_ RAFTKV_GUARDED_BY(mutex_);
  std::deque<Time> seen_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::server
