#include <gtest/gtest.h>

#include "sim/runner.h"

namespace raftkv::sim {
namespace {

TEST(FillingDisks, MergesLeaveTheReserveAndFreeTheSpace) {
  const PlanLimits limits{.has_filling_disks = true};
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    const RunResult result = RunApart(MakePlan(seed, limits), /*trace=*/false);
    EXPECT_EQ(result.outcome, Outcome::kOk)
        << result.message << "\n  replay: build/release/bin/raftkv-sim "
        << ReplayArguments(seed, limits);
  }
}

}  // namespace
}  // namespace raftkv::sim
