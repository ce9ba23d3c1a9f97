// Runs slow work, such as reading a large range, on separate threads, so that the work does not
// hold up the raft thread, the apply thread, or the threads that take requests off the network.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace raftkv {

class WorkerPool {
 public:
  // `name` names the threads for top and debuggers; it is a literal of at most 15 characters.
  // Up to `threads` are started as work comes, and each ends after `idle_max` without any.
  WorkerPool(size_t threads, const char* name,
             std::chrono::milliseconds idle_max = std::chrono::seconds(3));
  ~WorkerPool();

  // Runs `work` on one of the threads. If the pool has stopped, runs it at once on the caller's
  // thread. Thread-safe. The queue is bounded by the number of requests let in
  // (RequestLimits::requests_max).
  void Post(std::function<void()> work);

  // Finishes what was posted, then ends the threads. Idempotent.
  void Stop();

  // Marks a place in long work at which it holds no mutex. Only the simulator's pool does something
  // here: it lets other threads run.
  static void BetweenSteps();

  size_t queue_depth() const;
  size_t threads() const;

 private:
  struct Worker {
    // Shared, so that waking it, which takes microseconds, needs no lock.
    std::shared_ptr<std::condition_variable> wake = std::make_shared<std::condition_variable>();
    std::thread thread;
  };

  void AddWorker();  // needs the mutex
  void Run(std::list<Worker>::iterator self);

  const size_t threads_max_;
  const char* const name_;
  const std::chrono::milliseconds idle_max_;

  mutable std::mutex mutex_;
  std::condition_variable worker_ended_;
  std::deque<std::function<void()>> queue_;
  bool stopped_ = false;
  std::list<Worker> workers_;
  std::vector<Worker*> idle_;
  std::thread last_ended_;
};

}  // namespace raftkv
