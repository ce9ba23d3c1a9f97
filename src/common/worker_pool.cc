#include "common/worker_pool.h"

#include <pthread.h>

#include <algorithm>
#include <system_error>
#include <utility>

#include "common/machine/thread_priority.h"

namespace raftkv {

WorkerPool::WorkerPool(size_t threads, const char* name, std::chrono::milliseconds idle_max)
    : threads_max_(threads), name_(name), idle_max_(idle_max) {}

WorkerPool::~WorkerPool() { Stop(); }

void WorkerPool::Post(std::function<void()> work) {
  std::unique_lock lock(mutex_);
  if (stopped_) {
    lock.unlock();
    return work();
  }
  queue_.push_back(std::move(work));
  if (!idle_.empty()) {
    // The one that worked last, so that the others can end.
    const auto wake = idle_.back()->wake;
    idle_.pop_back();
    lock.unlock();
    wake->notify_one();
  } else if (workers_.size() < threads_max_) {
    AddWorker();
  }
}

void WorkerPool::AddWorker() {
  const auto worker = workers_.emplace(workers_.end());
  try {
    worker->thread = std::thread(&WorkerPool::Run, this, worker);
  } catch (const std::system_error&) {
    // The system allows no more threads, so those that exist must do.
    workers_.erase(worker);
    if (workers_.empty()) throw;
  }
}

void WorkerPool::Stop() {
  std::unique_lock lock(mutex_);
  stopped_ = true;
  for (Worker* worker : idle_) worker->wake->notify_one();
  worker_ended_.wait(lock, [this] { return workers_.empty(); });
  std::thread last = std::move(last_ended_);
  lock.unlock();
  if (last.joinable()) last.join();
}

void WorkerPool::BetweenSteps() {}

size_t WorkerPool::queue_depth() const {
  std::lock_guard lock(mutex_);
  return queue_.size();
}

size_t WorkerPool::threads() const {
  std::lock_guard lock(mutex_);
  return workers_.size();
}

void WorkerPool::Run(std::list<Worker>::iterator self) {
  pthread_setname_np(pthread_self(), name_);
  LowerPriorityIfInBackground();
  std::unique_lock lock(mutex_);
  for (bool is_wanted = true; !queue_.empty() || (is_wanted && !stopped_);) {
    if (queue_.empty()) {
      idle_.push_back(&*self);
      is_wanted = self->wake->wait_for(lock, idle_max_) == std::cv_status::no_timeout;
      std::erase(idle_, &*self);
      continue;
    }
    std::function<void()> work = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    std::exchange(work, nullptr)();
    lock.lock();
  }
  // A thread can't join itself, so each joins the one that ended before it.
  std::thread before = std::exchange(last_ended_, std::move(self->thread));
  workers_.erase(self);
  worker_ended_.notify_all();
  lock.unlock();
  if (before.joinable()) before.join();
}

}  // namespace raftkv
