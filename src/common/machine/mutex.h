// Provides a mutex whose rules clang checks at compile time, with -Wthread-safety. libstdc++'s own
// lacks the annotations for that.
#pragma once

#include <mutex>

#ifdef __clang__
#define RAFTKV_LOCK_RULE(rule) __attribute__((rule))
#else
#define RAFTKV_LOCK_RULE(rule)
#endif

// Marks a field that may be used only while `mutex` is held.
#define RAFTKV_GUARDED_BY(mutex) RAFTKV_LOCK_RULE(guarded_by(mutex))

namespace raftkv {

// To wait for a condition, pass it to a std::condition_variable_any.
class RAFTKV_LOCK_RULE(capability("mutex")) Mutex {
 public:
  void lock() RAFTKV_LOCK_RULE(acquire_capability()) { mutex_.lock(); }
  void unlock() RAFTKV_LOCK_RULE(release_capability()) { mutex_.unlock(); }

 private:
  std::mutex mutex_;
};

class RAFTKV_LOCK_RULE(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex* mutex) RAFTKV_LOCK_RULE(acquire_capability(mutex)) : mutex_(mutex) {
    mutex_->lock();
  }
  ~MutexLock() RAFTKV_LOCK_RULE(release_capability()) { mutex_->unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex* const mutex_;
};

}  // namespace raftkv
