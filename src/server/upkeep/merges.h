// Runs the planner and the executor of merges (store/merges) in a node.
#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <thread>

#include "common/status.h"
#include "server/space/space_watch.h"
#include "server/upkeep/upkeep.h"
#include "store/apply_loop.h"
#include "store/kv_store.h"
#include "store/merges/merge_executor.h"
#include "store/merges/merge_planner.h"

namespace raftkv::server {

// One thread plans, and each job has a thread while it runs.
class Merges {
 public:
  // All pointers must outlive this object.
  Merges(const store::MergeOptions& options, store::Engine* engine, const store::KvStore* state,
         store::ApplyLoop* apply_loop, const SpaceWatch* space, Upkeep* upkeep)
      : engine_(engine),
        state_(state),
        apply_loop_(apply_loop),
        space_(space),
        upkeep_(upkeep),
        planner_(options),
        executor_(engine) {
    LimitCompaction(0);  // until the first step knows how full the disk is
  }
  ~Merges() { Stop(); }

  void Start();
  // Stops all jobs, even in the middle of a table. Idempotent.
  void Stop();

  // Waits for the defragmentation that was requested before, or starts one, and returns its result:
  // kResourceExhausted if the disk is too full. `give_up` is called regularly; if it returns true, this
  // returns kCancelled, but the work goes on. Thread-safe.
  Status Defragment(const std::function<bool()>& give_up);

 private:
  using Results = std::array<std::optional<store::MergeResult>, store::MergeJob::kLanes>;
  struct Lane {
    std::atomic<bool> canceled{false};
    std::jthread thread;
  };

  void Step(const Results& results, bool is_requested);
  void LimitCompaction(std::optional<uint64_t> bytes);
  void Begin(store::MergeJob job);
  void Answer(const Status& status);

  store::Engine* const engine_;
  const store::KvStore* const state_;
  store::ApplyLoop* const apply_loop_;
  const SpaceWatch* const space_;
  Upkeep* const upkeep_;
  store::MergePlanner planner_;
  store::MergeExecutor executor_;
  store::MergeFacts facts_;
  bool limits_compaction_ = false;

  std::mutex mutex_;  // guards the next six
  std::condition_variable changed_;
  bool has_news_ = true;
  bool is_stopped_ = false;
  Results results_;
  std::optional<std::promise<Status>> request_;
  std::shared_future<Status> answer_;

  std::array<Lane, store::MergeJob::kLanes> lanes_;
  std::jthread thread_;
};

}  // namespace raftkv::server
