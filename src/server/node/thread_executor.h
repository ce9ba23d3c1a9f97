// Runs a member's jobs on real threads, by the machine's clocks.
#pragma once

#include <condition_variable>
#include <utility>

#include "common/machine/mutex.h"
#include "common/worker_pool.h"
#include "server/view/executor.h"

namespace raftkv::server {

class ThreadExecutor final : public Executor {
 public:
  // The pools serve RunInBackground and RunSoon, and must outlive this object.
  ThreadExecutor(WorkerPool* background, WorkerPool* readers)
      : background_(background), readers_(readers) {}

  Time Now() const override { return Time::clock::now(); }
  int64_t WallMs() const override;
  std::unique_ptr<Lane> NewLane(const char* name) override;
  void RunInBackground(std::function<void()> work) override { background_->Post(std::move(work)); }
  void RunSoon(std::function<void()> work) override { readers_->Post(std::move(work)); }
  bool WaitUntil(const std::function<bool()>& is_done, Time::duration timeout) override;
  void Notify() override;

 private:
  uint64_t notifications();

  WorkerPool* const background_;
  WorkerPool* const readers_;
  // All waiters share these, because there are few of them and Notify is rare.
  Mutex mutex_;
  std::condition_variable_any notified_;
  uint64_t notifications_ RAFTKV_GUARDED_BY(mutex_) = 0;
};

}  // namespace raftkv::server
