// Runs seeds, each in its own process. Every run thus begins in the same state, so a seed always
// gives the same run, and a crash does not affect other runs.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "sim/plan.h"
#include "sim/summary.h"

namespace raftkv::sim {

// Says how a run ended. The values are the program's exit codes.
enum class Outcome : int { kOk = 0, kSafety = 10, kLiveness = 11, kCrash = 12 };

struct RunResult {
  uint64_t seed = 0;
  Outcome outcome = Outcome::kOk;
  std::string message;
  RunSummary summary;  // up to the failure
};

// Runs a plan in a new process, which has ended when this returns.
RunResult RunApart(const Plan& plan, bool trace);

// Runs many plans, in up to `processes` processes at a time. `next` returns the next plan, or none.
// `done` receives each result and returns whether to continue.
void RunMany(size_t processes, const std::function<std::optional<Plan>()>& next,
             const std::function<bool(const RunResult&)>& done);

// Reduces the plan of a failing seed as long as it still fails in the same way: first fewer faults,
// then fewer clients, then fewer steps. `run` runs a plan, and must always give the same result for
// the same plan. It is RunApart, except in tests.
PlanLimits Shrink(uint64_t seed, const PlanLimits& limits, Outcome outcome,
                  const std::function<RunResult(const Plan&)>& run);

// Returns the command-line arguments that repeat the run.
std::string ReplayArguments(uint64_t seed, const PlanLimits& limits);

}  // namespace raftkv::sim
