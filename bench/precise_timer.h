// Wakes an event loop at a moment, to the microsecond.
#pragma once

#include "bench/schedule.h"
#include "rpc/event_loop.h"

namespace raftkv::bench {

// This timer is needed because the loop itself waits in whole milliseconds, and a request that
// starts a millisecond late would look slow.
class PreciseTimer final : public rpc::EventLoop::Socket {
 public:
  explicit PreciseTimer(rpc::EventLoop* loop);
  ~PreciseTimer() override;  // runs on the loop's thread, or after that thread has ended

  // Makes the loop begin a round at `when`. Call it on the loop's thread.
  void Set(Clock::time_point when);

  void OnReady(uint32_t) override {}  // the work is done later in the same round of the loop

 private:
  rpc::EventLoop* const loop_;
  const int timer_;  // a descriptor
  Clock::time_point when_;
};

}  // namespace raftkv::bench
