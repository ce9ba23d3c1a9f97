// How many leases to end at once, and when to end the next ones, so that the deletes of a mass
// expiry don't hold up clients' writes.
#pragma once

#include <chrono>
#include <cstddef>

namespace raftkv::server {

// Commands that end leases may keep the apply thread busy for about a quarter of the time, and each
// for one or two milliseconds. What they cost depends on how many keys the leases have, so it is measured.
class ExpiryPace {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::microseconds;

  // Returns how many leases the next command may have.
  size_t size() const { return size_; }
  // Returns when it may be proposed.
  Time next() const { return next_; }

  // A command with `leases` leases was applied, which took the apply thread `cost`.
  void OnApplied(size_t leases, Time now, Duration cost);
  // One was refused, and is to be tried again.
  void OnRefused(Time now);

 private:
  static constexpr size_t kSizeMin = 16;
  static constexpr size_t kSizeMax = 512;

  size_t size_ = kSizeMin;
  Time next_{};
};

}  // namespace raftkv::server
