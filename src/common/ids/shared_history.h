// Holds a running member's history for all of its threads. It changes only when it gets its id.
#pragma once

#include <mutex>
#include <utility>

#include "common/ids/cluster_history.h"

namespace raftkv {

class SharedHistory {
 public:
  explicit SharedHistory(ClusterHistory history) : history_(std::move(history)) {}

  ClusterHistory Get() const {
    const std::lock_guard lock(mutex_);
    return history_;
  }
  void Set(ClusterHistory history) {
    const std::lock_guard lock(mutex_);
    // Another thread may have begun a new history since the caller read this one.
    if (!FollowsRollback(history, history_)) history_ = std::move(history);
  }

 private:
  mutable std::mutex mutex_;
  ClusterHistory history_;
};

}  // namespace raftkv
