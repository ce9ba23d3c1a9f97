// Runs the planner and the executor of merges (store/merges) in a node.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "common/status.h"
#include "server/space/space_watch.h"
#include "server/upkeep/upkeep.h"
#include "server/view/local_member.h"
#include "server/view/reply.h"
#include "store/kv_store.h"
#include "store/merges/merge_executor.h"
#include "store/merges/merge_planner.h"

namespace raftkv::server {

// One thread plans, and each job has a thread while it runs.
class Merges {
 public:
  // All pointers must outlive this object.
  Merges(const store::MergeOptions& options, LocalMember* member, Executor* executor,
         const SpaceWatch* space, Upkeep* upkeep);
  ~Merges() { Stop(); }

  void Start();
  // Starts no more jobs, and tells the running ones to stop. A merge may notice that only when it
  // next writes, which takes seconds while it drops a long history. Idempotent.
  void Cancel();
  // Also waits until they have stopped. Idempotent.
  void Stop();

  // Waits for the defragmentation that was requested before, or starts one, and returns its result:
  // kResourceExhausted if the disk is too full. `give_up` is called regularly; if it returns true, this
  // returns kCancelled, but the work goes on. Thread-safe.
  Status Defragment(const std::function<bool()>& give_up);

 private:
  using Results = std::array<std::optional<store::MergeResult>, store::MergeJob::kLanes>;
  struct JobLane {
    std::atomic<bool> canceled{false};
    std::unique_ptr<Lane> thread;
  };

  void Step();
  void LimitCompaction(std::optional<uint64_t> bytes);
  void Begin(store::MergeJob job);
  void Answer(const Status& status);

  LocalMember* const member_;
  Executor* const threads_;
  const store::KvStore* const state_;
  const SpaceWatch* const space_;
  Upkeep* const upkeep_;
  store::MergePlanner planner_;
  store::MergeExecutor executor_;
  store::MergeFacts facts_;
  bool limits_compaction_ = false;

  std::atomic<bool> has_news_{false};
  Mutex mutex_;
  bool is_stopped_ RAFTKV_GUARDED_BY(mutex_) = false;
  Results results_ RAFTKV_GUARDED_BY(mutex_);
  std::optional<Reply<Status>> request_ RAFTKV_GUARDED_BY(mutex_);

  std::array<JobLane, store::MergeJob::kLanes> lanes_;
  const std::unique_ptr<Lane> planning_;
};

}  // namespace raftkv::server
