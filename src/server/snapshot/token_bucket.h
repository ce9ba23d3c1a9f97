// Limits a rate. The caller provides the time.
#pragma once

#include <chrono>
#include <cstdint>

namespace raftkv::server {

// Computes how long to wait to stay within a rate. Not thread-safe.
class TokenBucket {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Creates a bucket for the rate `per_second`; 0 means no limit. After an idle period, up to
  // `burst`'s worth may be used at once.
  explicit TokenBucket(uint64_t per_second,
                       std::chrono::milliseconds burst = std::chrono::milliseconds(100))
      : per_second_(per_second), burst_(burst) {}

  // Takes `amount` and returns how long to wait before using it.
  std::chrono::nanoseconds Take(uint64_t amount, Time now);
  // Returns how long it takes until all that was taken is paid for.
  std::chrono::nanoseconds Debt(Time now) const;
  void GiveBack(uint64_t amount);

 private:
  std::chrono::nanoseconds TimeFor(uint64_t amount) const;

  const uint64_t per_second_;
  const std::chrono::milliseconds burst_;
  Time paid_until_{};  // when the rate will have covered everything taken so far
};

}  // namespace raftkv::server
