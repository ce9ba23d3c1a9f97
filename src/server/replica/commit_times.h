// Remembers in which tick entries were committed, to tell how far a standby is behind in time. It has no
// threads and no clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "common/types.h"

namespace raftkv::server {

// Not thread-safe.
class CommitTimes {
 public:
  // Nobody will ask about a log that ends before `held_by_all`.
  void OnTick(Index commit, Index held_by_all) {
    ++ticks_;
    once_held_by_all_ = std::max(once_held_by_all_, held_by_all);
    if (samples_.empty() || samples_.back().commit < commit) samples_.push_back({commit, ticks_});
    while (samples_.size() > 1 && samples_.front().commit <= held_by_all) samples_.pop_front();
    if (samples_.size() > kSamplesMax) MergeOlderHalf();
  }

  // Returns for how many ticks, at most, a log that ends at `last` has lacked a committed entry. It can't
  // look back beyond the first tick.
  uint64_t TicksBehind(Index last) const {
    const auto lacked = std::ranges::upper_bound(samples_, last, {}, &Sample::commit);
    return lacked == samples_.end() ? 0 : ticks_ - lacked->tick + 1;
  }

  Index once_held_by_all() const { return once_held_by_all_; }

 private:
  static constexpr size_t kSamplesMax = 1024;
  struct Sample {
    Index commit;
    uint64_t tick = 0;
  };

  // Each pair keeps the earlier tick, so that a lag is never understated.
  void MergeOlderHalf() {
    constexpr size_t kPairs = kSamplesMax / 4;
    for (size_t i = 0; i < kPairs; ++i)
      samples_[i] = {samples_[2 * i + 1].commit, samples_[2 * i].tick};
    samples_.erase(samples_.begin() + kPairs, samples_.begin() + 2 * kPairs);
  }

  uint64_t ticks_ = 0;
  Index once_held_by_all_;
  std::deque<Sample> samples_;
};

}  // namespace raftkv::server
