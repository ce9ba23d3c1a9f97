// Frees disk space by rewriting the applied state without deleted and overwritten data. It rewrites
// the whole state on request, and large values automatically.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <future>
#include <mutex>
#include <string>

#include "common/status.h"
#include "store/engine/blob_collector.h"
#include "store/engine/engine.h"

namespace raftkv::server {

// Runs on threads of its own, one run of each kind at a time, while reads and writes go on.
// Thread-safe.
class Defragmenter {
 public:
  // Creates a defragmenter that rewrites at most `rate_bytes` of tables a second; 0 means no limit.
  // Large values are moved without a rate limit, if that frees enough space and leaves
  // `reserve_bytes` of the disk free. `engine` must outlive this object.
  Defragmenter(store::Engine* engine, uint64_t rate_bytes, uint64_t reserve_bytes);
  ~Defragmenter();

  // Waits for the current run, or starts one, and returns its result. `give_up` is called
  // regularly; if it returns true, Run returns kCancelled, but the run itself continues.
  Status Run(const std::function<bool()>& give_up);

  // Starts a collection of large values that are not in use (blob_collector.h), if one is due and
  // none runs. Does not wait for it.
  void CollectIfDue();

  // Stops all running work, even in the middle of a key range. Idempotent.
  void Stop();

 private:
  Status Rewrite();
  Status Compact(const store::FamilyHandle& kv, const std::string& from, const std::string* to);
  void Pause(std::chrono::steady_clock::time_point until);

  store::Engine* const engine_;
  const uint64_t rate_bytes_;
  const store::BlobCollectorOptions collector_options_;

  // Held while large values are moved. Each move checks for free space only when it begins.
  std::mutex moving_;
  std::mutex mutex_;
  std::condition_variable stop_;
  std::atomic<bool> stopped_{false};       // RocksDB reads it too
  std::shared_future<Status> run_;         // the latest run
  store::BlobCollector collector_;         // used by the collection alone, while it runs
  std::shared_future<Status> collection_;  // the latest one
};

}  // namespace raftkv::server
