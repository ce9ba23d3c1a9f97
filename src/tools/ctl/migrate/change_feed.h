// Watches all keys of a cluster on a thread of its own, and keeps the changes in a file until they are
// taken. This lets the cluster compact its history while a long copy is still being written.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "tools/ctl/migrate/side.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::ctl {

// All functions are thread-safe.
class ChangeFeed {
 public:
  // Watches the changes after `revision`, until this object is destroyed.
  ChangeFeed(const Side& source, int64_t revision, const std::string& scratch_dir);

  // Returns the changes that have arrived, as whole revisions in order. Stops after `revisions_max`
  // revisions or a few megabytes. Waits up to `patience` if there are none. Returns an error if the
  // watch can't go on; kOutOfRange if the source has compacted what it needs.
  StatusOr<std::vector<mvccpb::Event>> Take(std::chrono::milliseconds patience,
                                            size_t revisions_max = SIZE_MAX);

 private:
  void Follow(const ClientOptions& source, int64_t revision, const std::stop_token& stop);
  // These three need the mutex.
  Status Store(const etcdserverpb::WatchResponse& response);
  Status Load(etcdserverpb::WatchResponse* response);
  Status LoadSome();

  const std::string name_;  // "the source" or "the target"
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::unique_ptr<NewFile> file_;     // for each response: its size, and its bytes
  std::deque<mvccpb::Event> loaded_;  // read from the file, and not yet returned
  off_t taken_ = 0;
  off_t stored_ = 0;
  Status status_;
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace raftkv::tools::ctl
