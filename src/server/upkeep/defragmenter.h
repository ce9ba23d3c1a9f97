// Frees the disk space of deleted and overwritten data by rewriting the applied state, on request
// and by itself (reclaim_plan.h). It never fills the disk: a run that would is stopped, and fails.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <string>

#include "common/status.h"
#include "store/engine/blob_collector.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"

namespace raftkv::server {

struct DefragmenterOptions {
  // Bytes of tables that are rewritten a second; 0: no limit. The limit does not apply to large
  // values, nor while the disk is full.
  uint64_t rate_bytes = 0;
  uint64_t reserve_bytes = 0;  // as --free-space-reserve-bytes
};

// Holds the functions that Defragmenter uses, on any thread. All must be set.
struct DefragmenterHooks {
  std::function<StatusOr<uint64_t>()> free_bytes;  // as of now
  std::function<bool()> disk_is_full;
  std::function<void()> on_rewritten;  // called after each run that succeeded
};

// Runs on threads of its own, one run at a time, while reads and writes go on. One thread calls
// Step; the other functions are thread-safe.
class Defragmenter {
 public:
  using Clock = std::chrono::steady_clock;

  // `engine` and `store` must outlive this object.
  Defragmenter(store::Engine* engine, const store::KvStore* store,
               const DefragmenterOptions& options, DefragmenterHooks hooks);
  ~Defragmenter();

  // Waits for the run that was requested before, or starts one, and returns its result. `give_up`
  // is called regularly; if it returns true, Run returns kCancelled, but the run itself continues.
  // Returns kResourceExhausted if the disk is too full.
  Status Run(const std::function<bool()>& give_up);

  // Starts an automatic run if one is due. Does not wait for it.
  void Step(Clock::time_point now);
  // Makes an automatic run due. Only for the thread that calls Step.
  void RunSoon() { due_ = Clock::time_point::min(); }

  // Returns whether a run is under way, or was requested.
  bool IsBusy();

  // Stops all running work, even in the middle of a key range. Idempotent.
  void Stop();

 private:
  enum class Cause { kRequest, kAutomatic };
  // Holds what a plan was made from. While it stays the same, there is nothing new to free.
  struct Situation {
    std::string family;
    int64_t compacted_to = -1;
    bool disk_is_full = false;

    bool operator==(const Situation&) const = default;
  };

  struct Failure {
    Situation situation;
    uint64_t free_bytes = 0;
    Clock::time_point time;
  };

  uint64_t FreeBytesNow() const;
  bool WouldFailAgain(Clock::time_point now) const;
  void Plan(Clock::time_point now);
  void FinishAutomaticRun(Clock::time_point now);
  Status Defragment(Cause cause);
  // `work` gets the number of bytes that must stay free.
  Status Supervise(Cause cause, const std::function<Status(uint64_t)>& work);
  Status Rewrite(Cause cause);
  // Returns in how many pieces it merged.
  StatusOr<size_t> MergeTables(bool is_thorough, int64_t flushed_revision);
  void WaitUntil(const std::function<bool()>& is_over) const;

  store::Engine* const engine_;
  const store::KvStore* const store_;
  const DefragmenterOptions options_;
  const DefragmenterHooks hooks_;

  std::atomic<bool> stopped_{false};
  std::atomic<bool> requested_{false};  // a requested run waits or runs; an automatic one gives way
  std::mutex mutex_;                    // guards the next two
  std::shared_future<Status> requested_run_;
  std::shared_future<Status> automatic_run_;

  std::mutex running_;  // held during a run; guards collector_
  store::BlobCollector collector_;
  std::atomic<bool> canceled_{false};  // ends the current run; RocksDB reads it too

  // Used by Step only.
  Situation planned_for_;
  std::optional<Clock::time_point> due_;
  std::optional<Failure> failure_;  // of the last automatic run
  Clock::time_point began_;         // of the last automatic run
  Clock::time_point rest_until_;    // no automatic run begins before then
  Clock::time_point next_plan_;
  // KvStore::removed_records_passed() after the last automatic run, and at the last plan.
  uint64_t passed_before_ = 0;
  uint64_t passed_when_planned_ = 0;
};

}  // namespace raftkv::server
