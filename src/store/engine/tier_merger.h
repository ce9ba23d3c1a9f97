// Carries out the merges of tier_plan.h. RocksDB's own merges stay on, and take over whenever these
// are left out or fall behind.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/engine/table_merge.h"

namespace raftkv::store {

// A join and a merge of all tables each run on a thread of their own. Only level0_bytes_max is thread-safe.
class TierMerger {
 public:
  using Clock = std::chrono::steady_clock;

  // `engine` must outlive this object. `reserve_bytes` is as in its options; without a reserve,
  // a merge could not be interrupted, so there is none. `on_failure` runs on the merge's thread.
  TierMerger(Engine* engine, uint64_t reserve_bytes, std::function<void(const Status&)> on_failure);
  ~TierMerger();

  // Starts a merge if one is due. Does not wait for it.
  void Step(uint64_t free_bytes, Clock::time_point now);
  // Interrupts running merges, without waiting for them.
  void GiveWay();
  // Interrupts running merges, and waits until they have ended.
  void Stop();

  bool is_merging() const;
  // Returns the argument for MergeLimiter::FitTo.
  uint64_t level0_bytes_max() const { return level0_bytes_max_; }

 private:
  void StartIfDue(const FamilyHandle& kv, uint64_t spare_bytes);
  void Run(const FamilyHandle& kv, const TableMerge& merge);

  Engine* const engine_;
  const uint64_t reserve_bytes_;
  const std::function<void(const Status&)> on_failure_;
  std::atomic<uint64_t> level0_bytes_max_{0};
  std::atomic<bool> canceled_{false};
  std::atomic<bool> must_rest_{false};  // after a merge that failed or lacked room
  Clock::time_point rest_until_;
  // The version of the tables that the last plan was made for, and when to plan again anyway.
  uint64_t planned_version_ = 0;
  Clock::time_point next_plan_;
  std::future<void> join_;
  std::future<void> merge_all_;
};

}  // namespace raftkv::store
