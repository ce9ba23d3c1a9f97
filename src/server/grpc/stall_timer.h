// Notices when a client stops reading what a call sends.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>

#include "rpc/connection.h"
#include "rpc/event_loop.h"

namespace raftkv::server {

// Use it on the loop's thread only, and destroy it when the stream closes.
class StallTimer {
 public:
  // Calls `on_stalled` once, if the stream's unsent bytes stay the same for `stall_max`. Stops
  // watching once there are none.
  StallTimer(rpc::EventLoop* loop, const rpc::Stream* stream, std::chrono::milliseconds stall_max,
             std::function<void()> on_stalled);
  ~StallTimer() { loop_->CancelTimer(timer_); }
  StallTimer(const StallTimer&) = delete;
  StallTimer& operator=(const StallTimer&) = delete;

 private:
  void LookLater();
  void Look();

  rpc::EventLoop* const loop_;
  const rpc::Stream* const stream_;
  const std::chrono::milliseconds stall_max_;
  const std::function<void()> on_stalled_;
  rpc::EventLoop::Timer timer_;
  size_t unsent_bytes_ = 0;  // at the last look
  int idle_looks_ = 0;
};

}  // namespace raftkv::server
