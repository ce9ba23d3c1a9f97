// Holds writes back for a moment, without a thread for each.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>

#include "common/machine/mutex.h"
#include "common/worker_pool.h"

namespace raftkv::server {

// Thread-safe. Only Stop blocks.
class HeldWrites {
 public:
  using Clock = std::chrono::steady_clock;

  explicit HeldWrites(size_t bytes_max) : bytes_max_(bytes_max) {}
  ~HeldWrites() { Stop(); }

  // Calls `resume`, which must not block, after `pause`. Returns false without calling it if too much is
  // held already, or after Stop.
  bool Hold(Clock::duration pause, size_t request_bytes, std::function<void()> resume);
  // Waits until all that is held has been resumed. Idempotent.
  void Stop();

 private:
  struct Held {
    size_t bytes = 0;
    std::function<void()> resume;
  };

  // Waits for the next write that is due. Returns null if none is held.
  std::function<void()> TakeNext();

  const size_t bytes_max_;
  Mutex mutex_;
  std::condition_variable_any first_changed_;
  std::multimap<Clock::time_point, Held> held_ RAFTKV_GUARDED_BY(mutex_);
  size_t bytes_ RAFTKV_GUARDED_BY(mutex_) = 0;
  bool is_running_ RAFTKV_GUARDED_BY(mutex_) = false;
  bool is_stopped_ RAFTKV_GUARDED_BY(mutex_) = false;
  WorkerPool thread_{1, "quota-pauses"};
};

}  // namespace raftkv::server
