// Measures how far a thread's loop falls behind its schedule.
#pragma once

#include <atomic>
#include <chrono>

namespace raftkv::torture {

// The measured thread calls Here in each turn of its loop. Any thread may call the rest.
class Punctuality {
 public:
  using Clock = std::chrono::steady_clock;

  // How often the thread must call Here.
  static constexpr std::chrono::milliseconds kEvery{10};
  // A delay that nodes don't mind: two heartbeats, a fifth of an election timeout.
  static constexpr std::chrono::milliseconds kTolerated{100};

  explicit Punctuality(Clock::time_point now) : due_(now + kEvery) {}

  void Here(Clock::time_point now) {
    late_ = Late(now);
    due_ = now + kEvery;
  }

  // Returns when the thread must call Here again.
  Clock::time_point due() const { return due_; }

  // Returns the sum of all delays above kTolerated, including a delay that still lasts at `now`.
  Clock::duration Late(Clock::time_point now) const {
    const Clock::duration delay = now - due_.load();
    return late_.load() + (delay > kTolerated ? delay : Clock::duration::zero());
  }

 private:
  std::atomic<Clock::time_point> due_;
  std::atomic<Clock::duration> late_{Clock::duration::zero()};
};

}  // namespace raftkv::torture
