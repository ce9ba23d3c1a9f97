#include "bench/precise_timer.h"

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "common/check.h"

namespace raftkv::bench {

PreciseTimer::PreciseTimer(rpc::EventLoop* loop)
    : loop_(loop), timer_(timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)) {
  // Edge-triggered, so that nobody needs to read it.
  RAFTKV_CHECK(timer_ >= 0 && loop_->Watch(timer_, EPOLLIN | EPOLLET, this),
               "the system has no timers left");
}

PreciseTimer::~PreciseTimer() {
  loop_->Remove(timer_, this);
  close(timer_);
}

void PreciseTimer::Set(Clock::time_point when) {
  if (when == when_) return;
  when_ = when;
  // A time in the past fires at once, but zero would switch the timer off.
  const auto ns = std::max<int64_t>(
      std::chrono::duration_cast<std::chrono::nanoseconds>(when.time_since_epoch()).count(), 1);
  const itimerspec time{{}, {ns / 1'000'000'000, ns % 1'000'000'000}};
  timerfd_settime(timer_, TFD_TIMER_ABSTIME, &time, nullptr);
}

}  // namespace raftkv::bench
