// Decides how many leases to end at once, and when to end the next ones, so that the deletes of a
// mass expiry don't hold up clients' writes.
#pragma once

#include <chrono>
#include <cstddef>

namespace raftkv::server {

// Limits the commands that end leases to about a quarter of the apply thread's time, and each to
// one or two milliseconds. Their cost is measured, because it depends on how many keys the leases
// have.
class ExpiryPace {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::microseconds;

  // Returns how many leases the next command may have.
  size_t size() const { return size_; }
  // Returns when the next command may be proposed.
  Time next() const { return next_; }

  // Reports that a command with `leases` leases was applied, and that this took the time `cost`.
  void OnApplied(size_t leases, Time now, Duration cost);
  // Reports that a command was refused, and delays the next attempt.
  void OnRefused(Time now);

 private:
  static constexpr size_t kSizeMin = 16;
  static constexpr size_t kSizeMax = 512;

  size_t size_ = kSizeMin;
  Time next_{};
};

}  // namespace raftkv::server
