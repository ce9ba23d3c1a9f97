// Limits how often a line is logged, for events that others can cause as often as they like.
#pragma once

#include <chrono>
#include <mutex>

namespace raftkv {

class LogPause {
 public:
  // Returns whether a line may be logged now: true at the first call, and then at most once a
  // minute. Thread-safe.
  bool Over() {
    const auto now = std::chrono::steady_clock::now();
    std::lock_guard lock(mutex_);
    if (now < until_) return false;
    until_ = now + std::chrono::minutes(1);
    return true;
  }

 private:
  std::mutex mutex_;
  std::chrono::steady_clock::time_point until_;
};

}  // namespace raftkv
