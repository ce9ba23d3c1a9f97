// Gives code that waits its clock and its thread: an event loop in raftkvd, and events in the simulator.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

namespace raftkv {

class TaskLoop {
 public:
  using Clock = std::chrono::steady_clock;
  using Task = std::move_only_function<void()>;
  // Names a task that SetTimer was given.
  using Timer = std::pair<Clock::time_point, uint64_t>;

  virtual ~TaskLoop() = default;

  virtual Clock::time_point Now() const = 0;
  // Runs `task` on the loop's thread, after those posted before. Thread-safe.
  virtual void Post(Task task) = 0;
  // Runs `task` at `when`, unless it is cancelled before. Call it on the loop's thread.
  virtual Timer SetTimer(Clock::time_point when, Task task) = 0;
  // Does nothing if the timer was never set or has run. Call it on the loop's thread.
  virtual void CancelTimer(const Timer& timer) = 0;
  // Returns whether the caller may do a few more microseconds of work on the loop's thread.
  virtual bool HasTime() const = 0;
};

}  // namespace raftkv
