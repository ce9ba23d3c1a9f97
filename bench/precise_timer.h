// Wakes an event loop at a moment, to the microsecond.
#pragma once

#include "bench/schedule.h"
#include "rpc/event_loop.h"

namespace raftkv::bench {

// The loop itself waits in whole milliseconds, and a request that starts a millisecond late would
// look slow.
class PreciseTimer final : public rpc::EventLoop::Socket {
 public:
  explicit PreciseTimer(rpc::EventLoop* loop);
  ~PreciseTimer() override;  // on the loop's thread, or when that has ended

  // Has the loop begin a round at `when`. On the loop's thread.
  void Set(Clock::time_point when);

  void OnReady(uint32_t) override {}  // the turn of the same round does the work

 private:
  rpc::EventLoop* const loop_;
  const int timer_;  // a descriptor
  Clock::time_point when_;
};

}  // namespace raftkv::bench
