#include "server/node/thread_executor.h"

#include <atomic>

#include "server/loop/raft_loop.h"

namespace raftkv::server {
namespace {

class ThreadLane final : public Lane {
 public:
  ThreadLane(Executor* executor, const char* name) : executor_(executor), thread_(1, name) {}
  ~ThreadLane() override { Stop(); }

  void Post(std::function<void()> work) override { thread_.Post(std::move(work)); }

  void Repeat(std::chrono::milliseconds pause, std::function<void()> step,
              std::function<bool()> is_urgent) override {
    Post([this, pause, step = std::move(step), is_urgent = std::move(is_urgent)] {
      while (!is_stopped_) {
        step();
        executor_->WaitUntil([&] { return is_stopped_ || (is_urgent && is_urgent()); }, pause);
      }
    });
  }

  void Stop() override {
    is_stopped_ = true;
    executor_->Notify();
    thread_.Stop();
  }

 private:
  Executor* const executor_;
  std::atomic<bool> is_stopped_{false};
  WorkerPool thread_;
};

}  // namespace

int64_t ThreadExecutor::WallMs() const { return static_cast<int64_t>(WallClockMs()); }

std::unique_ptr<Lane> ThreadExecutor::NewLane(const char* name) {
  return std::make_unique<ThreadLane>(this, name);
}

uint64_t ThreadExecutor::notifications() {
  const MutexLock lock(&mutex_);
  return notifications_;
}

// `is_done` runs without the mutex, so that it may take any lock. The count shows whether a Notify
// came meanwhile.
bool ThreadExecutor::WaitUntil(const std::function<bool()>& is_done, Time::duration timeout) {
  const Time deadline = Now() + timeout;
  while (true) {
    const uint64_t seen = notifications();
    if (is_done()) return true;
    if (Now() >= deadline) return false;
    const MutexLock lock(&mutex_);
    if (notifications_ == seen) notified_.wait_until(mutex_, deadline);
  }
}

void ThreadExecutor::Notify() {
  const MutexLock lock(&mutex_);
  ++notifications_;
  notified_.notify_all();
}

}  // namespace raftkv::server
