// Carries one result to threads that wait for it through an Executor, which std::future can't do.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "common/machine/mutex.h"
#include "server/view/executor.h"

namespace raftkv::server {

// Copies share the result. Thread-safe.
template <typename T>
class Reply {
 public:
  explicit Reply(Executor* executor) : executor_(executor) {}

  // Sets the result, so a Reply can be passed as a callback.
  void operator()(T result) const {
    {
      const MutexLock lock(&shared_->mutex);
      shared_->result = std::move(result);
    }
    executor_->Notify();
  }

  // Returns nullopt if the result has not arrived after `timeout`.
  std::optional<T> Wait(Executor::Time::duration timeout) const {
    executor_->WaitUntil([this] { return Get().has_value(); }, timeout);
    return Get();
  }

 private:
  struct Shared {
    Mutex mutex;
    std::optional<T> result RAFTKV_GUARDED_BY(mutex);
  };

  std::optional<T> Get() const {
    const MutexLock lock(&shared_->mutex);
    return shared_->result;
  }

  Executor* executor_;
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace raftkv::server
