#include "server/api/quotas/held_writes.h"

#include <utility>

namespace raftkv::server {

bool HeldWrites::Hold(Clock::duration pause, std::function<void()> resume) {
  const MutexLock lock(&mutex_);
  if (is_stopped_) return false;
  const auto added = held_.emplace(Clock::now() + pause, std::move(resume));
  if (added == held_.begin()) first_changed_.notify_one();
  if (!std::exchange(is_running_, true)) {
    thread_.Post([this] {
      while (const std::function<void()> next = TakeNext()) next();
    });
  }
  return true;
}

std::function<void()> HeldWrites::TakeNext() {
  const MutexLock lock(&mutex_);
  while (!held_.empty()) {
    const Clock::time_point due = held_.begin()->first;
    if (Clock::now() >= due) return std::move(held_.extract(held_.begin()).mapped());
    first_changed_.wait_until(mutex_, due);
  }
  is_running_ = false;
  return nullptr;
}

void HeldWrites::Stop() {
  {
    const MutexLock lock(&mutex_);
    is_stopped_ = true;
  }
  thread_.Stop();
}

}  // namespace raftkv::server
