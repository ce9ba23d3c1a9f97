// Holds writes back for a moment, without a thread for each.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>

#include "common/machine/mutex.h"
#include "common/worker_pool.h"

namespace raftkv::server {

// Thread-safe. Only Stop blocks.
class HeldWrites {
 public:
  using Clock = std::chrono::steady_clock;

  ~HeldWrites() { Stop(); }

  // Calls `resume`, which must not block, after `pause`. Returns false without calling it after Stop.
  bool Hold(Clock::duration pause, std::function<void()> resume);
  // Waits until all that is held has been resumed. Idempotent.
  void Stop();

 private:
  // Waits for the next write that is due. Returns null if none is held.
  std::function<void()> TakeNext();

  Mutex mutex_;
  std::condition_variable_any first_changed_;
  std::multimap<Clock::time_point, std::function<void()>> held_ RAFTKV_GUARDED_BY(mutex_);
  bool is_running_ RAFTKV_GUARDED_BY(mutex_) = false;
  bool is_stopped_ RAFTKV_GUARDED_BY(mutex_) = false;
  WorkerPool thread_{1, "quota-pauses"};
};

}  // namespace raftkv::server
