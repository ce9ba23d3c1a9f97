// Runs the planner and the executor of merges on the test's thread, with time by hand.
#pragma once

#include <atomic>
#include <chrono>
#include <utility>
#include <vector>

#include "common/check.h"
#include "store/merges/merge_executor.h"
#include "store/merges/merge_planner.h"

namespace raftkv::wal {

class MergeDriver {
 public:
  explicit MergeDriver(store::Engine* engine, const store::MergeOptions& options = {})
      : executor(engine), planner_(options) {}

  // Lets five seconds pass, and returns the orders without running their jobs.
  store::MergeOrders Plan() {
    facts.now += std::chrono::seconds(5);
    executor.Look(&facts);
    if (free_bytes != 0) facts.free_bytes = free_bytes;
    for (const auto& [lane, result] : std::exchange(results, {}))
      planner_.OnDone(lane, result, facts);
    store::MergeOrders orders = planner_.Step(facts);
    RAFTKV_CHECK(executor.Apply(orders.settings).ok(), "RocksDB refuses the settings");
    return orders;
  }

  store::MergeOrders Step() {
    store::MergeOrders orders = Plan();
    std::atomic<bool> canceled{false};
    for (const auto& job : orders.jobs)
      results.emplace_back(job.lane, executor.Run(job, &canceled));
    return orders;
  }

  // Runs all that is due. Returns whether that ended with a rewrite.
  bool Settle() {
    for (;;) {
      if (const store::MergeOrders orders = Step(); orders.jobs.empty())
        return orders.has_rewritten;
    }
  }

  Status Defragment() {
    for (facts.is_requested = true;;) {
      const store::MergeOrders orders = Step();
      facts.is_requested = !orders.answer;
      if (orders.answer) return *orders.answer;
      wait();
    }
  }

  store::MergeFacts facts;
  store::MergeExecutor executor;
  std::vector<std::pair<store::MergeJob::Lane, store::MergeResult>> results;
  uint64_t free_bytes = 0;             // if not 0, the planner sees this instead of the truth
  std::function<void()> wait = [] {};  // for RocksDB's threads, between two steps of Defragment

 private:
  store::MergePlanner planner_;
};

}  // namespace raftkv::wal
