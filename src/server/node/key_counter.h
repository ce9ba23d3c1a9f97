// Has the store count its keys after a start or a snapshot, and exports their number.
#pragma once

#include <atomic>
#include <chrono>

#include "common/worker_pool.h"
#include "server/metrics/metrics.h"
#include "store/kv_store.h"

namespace raftkv::server {

class KeyCounter {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `background` must be stopped before this object is destroyed.
  KeyCounter(const store::KvStore* state, WorkerPool* background, Metrics* metrics);

  // Begins a step of the count, if one is due. Does not wait for the disk.
  void Step(Time now);
  // Cancels the step that is under way. Thread-safe.
  void Stop() { is_stopped_ = true; }

 private:
  const store::KvStore* const state_;
  WorkerPool* const background_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<Time> next_step_{Time()};
};

}  // namespace raftkv::server
