// Limits how often a line is logged, for events that others can cause as often as they like.
#pragma once

#include <chrono>
#include <mutex>
#include <set>
#include <string>
#include <utility>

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

// Limits lines that have different causes, so that a frequent cause does not hide the others.
class LogPauses {
 public:
  // Returns whether a line for `cause` may be logged now: once a minute, for at most 60 causes.
  // Thread-safe.
  bool Over(std::string cause,
            std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now()) {
    constexpr size_t kCausesMax = 60;
    std::lock_guard lock(mutex_);
    if (now >= until_) {
      logged_.clear();
      until_ = now + std::chrono::minutes(1);
    }
    return logged_.size() < kCausesMax && logged_.insert(std::move(cause)).second;
  }

 private:
  std::mutex mutex_;
  std::chrono::steady_clock::time_point until_;
  std::set<std::string> logged_;
};

}  // namespace raftkv
