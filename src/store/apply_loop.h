// Runs the apply thread, which is the only writer of the kv column family.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "common/mailbox.h"
#include "common/types.h"
#include "store/kv_store.h"

namespace raftkv::store {

// Receives the result of one entry, on the apply thread. Must not block.
using ApplyCallback = std::function<void(ApplyResult&&)>;

// Holds consecutive committed entries, and the callbacks that wait for their results.
struct ApplyBatch {
  std::vector<Entry> entries;
  // Pairs of a position in `entries` and its callback, by ascending position. Entries without a
  // waiter are not listed.
  std::vector<std::pair<size_t, ApplyCallback>> waiters;
};

struct ApplyLoopOptions {
  // How many old versions one step removes at most (compaction_pacer.h).
  size_t compact_step_versions = 1000;
  // The most entries and bytes that are applied together, in one RocksDB batch, when several
  // batches were submitted.
  size_t batch_entries_max = 4096;
  size_t batch_bytes_max = 4 << 20;
  // Receives the last entry of each batch, on the apply thread, before readers can see any of it.
  std::function<void(LogPosition last)> before_batch = nullptr;
};

// Owns the apply thread, the only thread that calls the store's Apply and CompactStep.
class ApplyLoop {
 public:
  // Receives, on the apply thread after each batch, the index up to which the state machine has
  // applied, and how many microseconds the batch took.
  using OnApplied = std::function<void(Index applied, uint64_t microseconds)>;

  // Starts the thread. `store` must outlive the thread.
  ApplyLoop(KvStore* store, const ApplyLoopOptions& options, OnApplied on_applied);
  ~ApplyLoop();  // Calls Stop.

  // Queues a batch, whose entries follow those of the previous one. Never blocks. Any thread may
  // call this, but all calls must come from the same thread.
  void Submit(ApplyBatch batch);

  // Answers all waiters of submitted batches with `status`, on the caller's thread. Their entries are
  // still applied.
  void AbandonWaiters(const Status& status);

  // Queues the switch to a snapshot that ends at `index` (KvStore::SwitchTo). The switch happens
  // after the batches submitted before it; batches submitted later follow `index`. OnApplied
  // reports the switch like a batch.
  void SwitchTo(uint64_t staged_id, Index index);

  // Returns the index of the last entry that is applied. Any thread.
  Index applied() const { return Index(applied_index_.load()); }

  // Returns AppliedRecord::time_ms of the state at applied(), or of a later state. Any thread.
  uint64_t time_ms() const { return time_ms_.load(); }

  // Returns whether anything watches the changes that are applied. Any thread.
  bool is_watched() const { return store_->is_observed(); }

  // Calls `done` on the apply thread once the versions made unreachable by compaction up to
  // `revision` are gone (etcd's physical compaction). `compacted` is false if the loop stops first.
  void WhenCompacted(int64_t revision, std::function<void(bool compacted)> done);

  // From now on, those versions are removed only while `has_room` returns true; null lifts that. The
  // apply thread asks it before each step, and again after the next call or batch. Any thread.
  void LimitCompaction(std::function<bool()> has_room);

  // Applies what was submitted, then ends the thread. Callbacks that still wait are called with
  // false. Idempotent.
  void Stop();

  // Returns the number of items that wait for the apply thread.
  size_t queue_depth() const;

  // Returns the CPU time in microseconds spent on applying entries since the start, without the
  // removal of old versions. Applying the entries again would take about as long. Any thread.
  uint64_t apply_cpu_us() const { return apply_cpu_us_.load(std::memory_order_relaxed); }

  // Returns the CPU time in microseconds that the last kLeaseExpire command took. It is set before
  // that command's callback runs. Any thread.
  uint64_t last_expiry_cpu_us() const { return last_expiry_cpu_us_; }

 private:
  struct Waiter {
    ApplyCallback callback;
    std::chrono::steady_clock::time_point submitted_at;

    void Answer(ApplyResult&& result) const {
      result.committed_at = submitted_at;
      if (callback) callback(std::move(result));
    }
  };
  using Task = std::function<void()>;  // runs on the apply thread, in its turn among the batches
  using Item = std::variant<ApplyBatch, Task>;

  void Run();
  void TakeBatch(ApplyBatch batch);
  Waiter TakeWaiter();
  void ApplyPending();
  size_t ApplySome(size_t first);
  void CarryOutSwitch(uint64_t staged_id, Index index);
  void AnswerWaiters();
  void FailWaiters();
  bool CompactionPending() const;

  KvStore* const store_;
  const ApplyLoopOptions options_;
  const OnApplied on_applied_;
  Mailbox<Item> mailbox_;
  // The callbacks of all waiters, in order; null if abandoned. They are kept apart from their batches,
  // so that they can be reached while the apply thread hangs.
  std::mutex callbacks_mutex_;
  std::deque<Waiter> callbacks_;
  std::atomic<uint64_t> applied_index_;
  std::atomic<uint64_t> time_ms_;
  std::atomic<uint64_t> apply_cpu_us_{0};
  std::atomic<uint64_t> last_expiry_cpu_us_{0};

  // Used by the apply thread only: entries taken from the mailbox and not yet applied, and the
  // callbacks that wait for a revision.
  std::vector<Entry> pending_;
  size_t pending_bytes_ = 0;
  std::vector<bool> awaited_;  // by position in pending_
  std::vector<ApplyResult> results_;
  std::multimap<int64_t, std::function<void(bool)>> compacted_waiters_;
  std::function<bool()> has_room_;  // see LimitCompaction

  std::mutex stop_mutex_;  // held by callers of Stop
  std::thread thread_;     // last: it uses all of the above
};

}  // namespace raftkv::store
