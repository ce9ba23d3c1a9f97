// Lets long operations end early when the process is to stop. They take a std::stop_token, check
// `stop_requested()` between pieces of work, and call WaitForStop instead of sleeping. A default
// std::stop_token never requests a stop.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stop_token>

#include "common/status.h"

namespace raftkv {

// Waits for `duration`, or until a stop is requested if that comes first. Returns whether one is
// requested.
inline bool WaitForStop(const std::stop_token& stop, std::chrono::nanoseconds duration) {
  std::mutex mutex;
  std::condition_variable_any wake;
  std::unique_lock lock(mutex);
  wake.wait_for(lock, stop, duration, [] { return false; });
  return stop.stop_requested();
}

// Returns the error of an operation that ended early because a stop was requested.
inline Status ErrStopRequested() { return {Code::kCancelled, "a stop was requested"}; }

}  // namespace raftkv
