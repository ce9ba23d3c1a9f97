// Runs slow work, such as reading a large range, on separate threads, so that the work does not
// hold up the raft thread, the apply thread, or the threads that take requests off the network.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace raftkv {

class WorkerPool {
 public:
  // `name` names the threads for top and debuggers; it is a literal of at most 15 characters.
  WorkerPool(size_t threads, const char* name);
  ~WorkerPool();

  // Runs `work` on one of the threads. If the pool has stopped, runs it at once on the caller's
  // thread. Thread-safe. The queue is bounded by the number of requests let in
  // (RaftLoopOptions::inflight_max).
  void Post(std::function<void()> work);

  // Finishes what was posted, then ends the threads. Idempotent.
  void Stop();

  size_t queue_depth() const;

 private:
  void Run();

  mutable std::mutex mutex_;
  std::condition_variable ready_;
  std::deque<std::function<void()>> queue_;
  bool stopped_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace raftkv
