// Slow and hanging disks and bad links, simulated and judged by availability.
#include <gtest/gtest.h>

#include "sim/runner.h"

namespace raftkv::sim {
namespace {

RunSummary ExpectSickMembersToPass(uint64_t seed) {
  const PlanLimits limits{.has_sick_members = true};
  const RunResult result = RunApart(MakePlan(seed, limits), /*trace=*/false);
  EXPECT_EQ(result.outcome, Outcome::kOk)
      << result.message << "\n  replay: build/release/bin/raftkv-sim "
      << ReplayArguments(seed, limits);
  return result.summary;
}

TEST(SimSickMembersTest, ASoundMajorityKeepsServing) {
  constexpr uint64_t kSeeds = 12;
  RunSummary all;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) all.Add(ExpectSickMembersToPass(seed));
  EXPECT_GT(all.leaders, kSeeds);
  EXPECT_GT(all.acknowledged, 500 * kSeeds);
}

TEST(SimSickMembersTest, ASeedAlwaysGivesTheSameRun) {
  EXPECT_EQ(ExpectSickMembersToPass(1).hash, ExpectSickMembersToPass(1).hash);
}

}  // namespace
}  // namespace raftkv::sim
