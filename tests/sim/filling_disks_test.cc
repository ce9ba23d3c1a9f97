#include <gtest/gtest.h>

#include "sim/runner.h"

namespace raftkv::sim {
namespace {

TEST(FillingDisks, MergesLeaveTheReserveAndFreeTheSpace) {
  const PlanLimits limits{.has_filling_disks = true};
  // Seeds 12 and 48 have a history of the longest keys, whose compaction needs the most room.
  // The last two shrink the disk: one while the log holds needed space, one just before a power cut.
  for (const uint64_t seed : {1U, 2U, 3U, 4U, 5U, 6U, 12U, 48U, 433700676U, 433700677U}) {
    const RunResult result = RunApart(MakePlan(seed, limits), /*trace=*/false);
    EXPECT_EQ(result.outcome, Outcome::kOk)
        << result.message << "\n  replay: build/release/bin/raftkv-sim "
        << ReplayArguments(seed, limits);
  }
}

}  // namespace
}  // namespace raftkv::sim
