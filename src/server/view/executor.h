// Gives a member's jobs their clock and their threads. raftkvd and the simulator each implement it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

namespace raftkv::server {

// Runs work on one thread, in order.
class Lane {
 public:
  // Calls Stop.
  virtual ~Lane() = default;

  // Thread-safe, and does not wait. Don't call it after Repeat or Stop.
  virtual void Post(std::function<void()> work) = 0;
  // Runs `step` at once and after each pause, until Stop. A pause ends early if `is_urgent`, which may
  // be null, holds after Executor::Notify. `step` must not call Executor::WaitUntil.
  virtual void Repeat(std::chrono::milliseconds pause, std::function<void()> step,
                      std::function<bool()> is_urgent) = 0;
  // Waits for the work that was posted. Idempotent.
  virtual void Stop() = 0;
};

// Thread-safe.
class Executor {
 public:
  using Time = std::chrono::steady_clock::time_point;

  virtual ~Executor() = default;

  virtual Time Now() const = 0;
  // Returns the milliseconds since 1970.
  virtual int64_t WallMs() const = 0;

  // `name` is a literal of at most 15 characters. The executor must outlive the lane.
  virtual std::unique_ptr<Lane> NewLane(const char* name) = 0;
  // Runs slow work that can wait, such as hashes, one piece after the other.
  virtual void RunInBackground(std::function<void()> work) = 0;
  // Runs small work that may wait for the disk, but does not call WaitUntil.
  virtual void RunSoon(std::function<void()> work) = 0;

  // Returns true once `is_done` holds, or false after `timeout`. Whoever makes it hold must then call
  // Notify, and may hold locks meanwhile. The caller of WaitUntil must hold none.
  virtual bool WaitUntil(const std::function<bool()>& is_done, Time::duration timeout) = 0;
  virtual void Notify() = 0;
};

}  // namespace raftkv::server
