// Watches all keys of a cluster on a thread of its own, and holds the changes until they are taken.
// This lets the cluster compact its history while a long copy is still being written.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// All functions are thread-safe.
class ChangeFeed {
 public:
  // Watches the changes after `revision`, until this object is destroyed.
  ChangeFeed(const ClientOptions& source, int64_t revision);

  // Returns the changes that have arrived, as whole revisions in order. Waits up to `patience` if
  // there are none. Returns an error if the watch can't go on.
  StatusOr<std::vector<mvccpb::Event>> Take(std::chrono::milliseconds patience);

 private:
  void Follow(const ClientOptions& source, int64_t revision, const std::stop_token& stop);

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<mvccpb::Event> events_;
  size_t bytes_ = 0;  // the size of events_
  Status status_;
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace raftkv::tools::ctl
