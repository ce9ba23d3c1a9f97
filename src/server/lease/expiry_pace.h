// Decides how many leases to end at once, and when to end the next ones, so that the deletes of a
// mass expiry don't hold up clients' writes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace raftkv::server {

// Limits the commands that end leases to about a quarter of the apply thread's time, and each to
// one or two milliseconds. Their cost is measured, because it depends on how many keys the leases
// have. So each run of commands begins with a single lease.
class ExpiryPace {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::microseconds;

  // Returns how many leases the next command may have.
  size_t size() const { return size_; }
  // Returns when the next command may be proposed.
  Time next() const { return std::max(rested_, next_for_newcomers_); }
  // Returns when one with only newcomers (overdue_leases.h) may be. They need not sit out the long
  // rest after somebody else's large lease.
  Time next_for_newcomers() const { return next_for_newcomers_; }

  void OnProposed(Time now) { proposed_ = now; }
  // Reports that a command with `leases` leases was applied, and that this took the time `cost`.
  void OnApplied(size_t leases, Time now, Duration cost);
  // Reports that a command was refused, and delays the next attempt.
  void OnRefused(Time now);
  // Reports that no lease is overdue. The next ones may be of another kind.
  void OnIdle() { size_ = 1; }

 private:
  size_t size_ = 1;
  bool was_long_ = false;  // the last command
  Time proposed_{};
  Time rested_{};
  Time next_for_newcomers_{};
};

}  // namespace raftkv::server
