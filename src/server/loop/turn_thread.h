// Runs a part of a node that has no thread of its own, in turns. A turn takes all tasks that other
// threads have posted, and then does the work that is due.
#pragma once

#include <pthread.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>
#include <vector>

#include "common/machine/mutex.h"
#include "common/mailbox.h"

namespace raftkv::server {

// Public methods are thread-safe and never block, except Stop. A subclass must call Stop before it is
// destroyed.
template <typename Stats>
class TurnThread {
 public:
  using Clock = std::chrono::steady_clock;
  // One that captures no more than three pointers takes no allocation.
  using Task = std::move_only_function<void()>;

  virtual ~TurnThread() = default;

  void Start() {
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), name_);
      while (mailbox_.Drain(&mail_, next_step(), notes_may_wait())) TakeTurn();
      OnStopped();
    });
  }
  // Runs the tasks that still wait, and ends the thread. Idempotent.
  void Stop() {
    mailbox_.Close();
    if (thread_.joinable()) thread_.join();
  }

  // The simulator calls Step in place of Start: soon while there is mail, and at next_step() at the latest.
  // One step takes the mail and the next handles it, because the rest of a node goes on in between.
  void Step() {
    if (mail_.empty() && mailbox_.Take(&mail_) && !mail_.empty()) return;
    TakeTurn();
  }
  bool has_mail() const { return !mail_.empty() || mailbox_.size() > 0; }
  virtual Clock::time_point next_step() const = 0;

  // Runs `task` on the thread, after all that was posted before. Returns false after Stop.
  bool Post(Task task) { return mailbox_.Push(std::move(task)); }

  // Returns the result of the last turn.
  Stats stats() const {
    const MutexLock lock(&stats_mutex_);
    return stats_;
  }

 protected:
  explicit TurnThread(const char* name) : name_(name) {}

  // Posts a task that is not worth waking the thread while notes_may_wait().
  void PostNote(Task task) { mailbox_.PushNote(std::move(task)); }

 private:
  // The thread calls the first two before and after the tasks of each turn.
  virtual void BeginTurn(Clock::time_point now) = 0;
  virtual Stats EndTurn(Clock::time_point now) = 0;
  virtual bool notes_may_wait() const { return false; }
  virtual void OnStopped() {}

  void TakeTurn() {
    const Clock::time_point now = Clock::now();
    BeginTurn(now);
    for (Task& task : mail_) task();
    mail_.clear();
    const Stats latest = EndTurn(now);
    const MutexLock lock(&stats_mutex_);
    stats_ = latest;
  }

  const char* const name_;
  Mailbox<Task> mailbox_{SIZE_MAX};
  std::vector<Task> mail_;
  mutable Mutex stats_mutex_;
  Stats stats_ RAFTKV_GUARDED_BY(stats_mutex_);
  std::thread thread_;
};

}  // namespace raftkv::server
