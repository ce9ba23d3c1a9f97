// Keeps the feature level from rising only because an older member can't be seen for the moment.
//
// The common level counts only members that have published theirs. But a member that is healed or
// replaced is first removed, and then comes back unpublished, perhaps with its old version. Leaders use
// a new level without anybody asking, as for each lease that ends, and that would stop such a member.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "store/records/command.h"

namespace raftkv::server {

// It has no threads and no clock. Not thread-safe.
class LevelRise {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // After this long without a replacement, an older member counts as gone for good.
  static constexpr std::chrono::seconds kReturnMax{60};

  struct Members {
    uint32_t common_level = 0;
    size_t configured = 0;
    size_t published = 0;  // of the configured ones
  };

  // Returns the level to use.
  uint32_t Follow(const Members& members, Time now) {
    // The log is being replayed from its start, so nothing is known of the others' versions yet.
    if (members.published == 0) return store::kOldestFeatureLevel;
    const bool is_whole = members.published == members.configured &&
                          (members.configured >= configured_ || now - seen_at_ >= kReturnMax);
    if (members.common_level <= level_ || is_whole) {
      level_ = members.common_level;
      configured_ = members.configured;
      seen_at_ = now;
    }
    return level_;
  }

 private:
  uint32_t level_ = store::kFeatureLevel;
  // These two say when the members last showed that level themselves, and how many they were.
  size_t configured_ = 0;
  Time seen_at_;
};

}  // namespace raftkv::server
