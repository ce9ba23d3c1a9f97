// Limits a rate. The caller provides the time.
#pragma once

#include <chrono>
#include <cstdint>

namespace raftkv::server {

// Computes how long to wait to stay within a rate. Not thread-safe.
class TokenBucket {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Creates a bucket for the rate `per_second`; 0 means no limit. After an idle period, up to a
  // tenth of a second's worth may be used at once.
  explicit TokenBucket(uint64_t per_second) : per_second_(per_second) {}

  // Takes `amount` and returns how long to wait before using it.
  std::chrono::nanoseconds Take(uint64_t amount, Time now);

 private:
  const uint64_t per_second_;
  Time paid_until_{};  // when the rate will have covered everything taken so far
};

}  // namespace raftkv::server
