// Notices whether a busy member has several clients, or a connection that writes far less than the others.
// It has no threads and no clock.
//
// Short queues in the log cost throughput, because its batches get smaller. That price is worth paying
// only if somebody else waits behind them (write_window.h).
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "common/shares/holder.h"

namespace raftkv::server {

// Not thread-safe.
class QuietWriters {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Counts a write that has arrived while the log was busy.
  void OnWrite(Holder holder, uint64_t cost, Time now);
  bool AreAround(Time now) const { return now < around_until_; }

 private:
  // Lets the past count half as much, so many times.
  void Age(int64_t halvings);

  // What each connection has written lately. Some share a place, so that the memory is constant.
  std::array<uint64_t, 1024> costs_{};
  uint64_t average_ = 0;  // as of the last call of Age
  uint64_t last_client_ = 0;
  Time aged_;
  Time around_until_;
};

}  // namespace raftkv::server
