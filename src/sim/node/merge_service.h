// Runs the jobs of the real planner of merges in a simulated node, one after the other.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "common/status.h"
#include "store/merges/merge_executor.h"
#include "store/merges/merge_planner.h"

namespace raftkv::sim {

// RocksDB keeps the settings that the seed has chosen. sim/filling lets the planner change them.
class MergeService {
 public:
  explicit MergeService(store::Engine* engine) : executor_(engine) {}

  // Runs all that is due after a long rest.
  Status Run() {
    facts_.now += std::chrono::hours(1);
    executor_.Look(&facts_);
    for (auto jobs = planner_.Step(facts_).jobs; !jobs.empty(); jobs = planner_.Step(facts_).jobs) {
      for (const store::MergeJob& job : jobs) {
        std::atomic<bool> canceled{false};
        const store::MergeResult result = executor_.Run(job, &canceled);
        if (!result.ok() && result.status().code() != Code::kUnavailable) return result.status();
        executor_.Look(&facts_);
        planner_.OnDone(job.lane, result, facts_);
      }
    }
    return Status::Ok();
  }

 private:
  // So small that a run's few large values are worth collecting.
  store::MergePlanner planner_{{.mebibyte = 2048}};
  store::MergeExecutor executor_;
  store::MergeFacts facts_;
};

}  // namespace raftkv::sim
