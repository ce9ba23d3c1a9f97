// Calls a function when a time has passed. Unlike with a plain timer, putting it off costs next to
// nothing, which a busy connection does several times for each request.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "rpc/event_loop.h"

namespace raftkv::server {

// Only the loop's thread may use it.
class Deadline {
 public:
  // `on_passed` must not destroy this object.
  Deadline(rpc::EventLoop* loop, std::function<void()> on_passed)
      : loop_(loop), on_passed_(std::move(on_passed)) {}
  ~Deadline() { Disarm(); }
  Deadline(const Deadline&) = delete;
  Deadline& operator=(const Deadline&) = delete;

  void SetIn(std::chrono::milliseconds time) {
    when_ = rpc::EventLoop::Clock::now() + time;
    if (!timer_ || *when_ < timer_->first) Arm();
  }
  void Clear() { when_.reset(); }

 private:
  void Disarm() {
    if (timer_) loop_->CancelTimer(*std::exchange(timer_, std::nullopt));
  }
  void Arm() {
    Disarm();
    timer_ = loop_->SetTimer(*when_, [this] {
      timer_.reset();
      if (!when_) return;
      if (rpc::EventLoop::Clock::now() < *when_) return Arm();
      when_.reset();
      on_passed_();
    });
  }

  rpc::EventLoop* const loop_;
  const std::function<void()> on_passed_;
  std::optional<rpc::EventLoop::Clock::time_point> when_;
  std::optional<rpc::EventLoop::Timer> timer_;
};

}  // namespace raftkv::server
