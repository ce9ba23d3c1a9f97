// An operator's bad days, simulated: fixed seeds, and that a run can be repeated.
#include <gtest/gtest.h>

#include "sim/runner.h"

namespace raftkv::sim {
namespace {

RunSummary ExpectBadDayToPass(uint64_t seed, const PlanLimits& limits = {.is_bad_day = true}) {
  const RunResult result = RunApart(MakePlan(seed, limits), /*trace=*/false);
  EXPECT_EQ(result.outcome, Outcome::kOk)
      << result.message << "\n  replay: build/release/bin/raftkv-sim "
      << ReplayArguments(seed, limits);
  return result.summary;
}

TEST(SimBadDaysTest, FixedSeedsPassAndHaveEveryKindOfEvent) {
  RunSummary all;
  for (uint64_t seed = 1; seed <= 30; ++seed) all.Add(ExpectBadDayToPass(seed));
  for (size_t i = 0; i < static_cast<size_t>(Event::kSiteSwitch); ++i) {
    EXPECT_GT(all.bad_days[i], 0u) << kEventNames[i];
  }
  EXPECT_GT(all.snapshots, 0u);
}

// A member that is alone asks nobody, so only its steps show when it set its data aside.
TEST(SimBadDaysTest, ALoneMemberCatchesUpFromItsBackup) {
  // Any change to the simulator changes what a seed does, so this searches.
  for (uint64_t seed = 1; seed <= 2000; ++seed) {
    if (MakePlan(seed, {.is_bad_day = true}).nodes != 1) continue;
    if (ExpectBadDayToPass(seed).bad_days[static_cast<size_t>(Event::kSetAside)] > 0) return;
  }
  FAIL() << "no lone member has set its data aside";
}

TEST(SimBadDaysTest, FixedSeedsPassWithOldCopies) {
  RunSummary all;
  for (uint64_t seed = 1; seed <= 20; ++seed)
    all.Add(ExpectBadDayToPass(seed, {.has_old_copies = true}));
  for (const Event event :
       {Event::kOldCopy, Event::kMissingVolumes, Event::kTotalLoss, Event::kMemberHeal}) {
    EXPECT_GT(all.bad_days[static_cast<size_t>(event)], 0u)
        << kEventNames[static_cast<size_t>(event)];
  }
}

// All five members get old copies, and the three oldest elect a leader.
TEST(SimBadDaysTest, AnOperatorJoinsCopiesOfDifferentAges) {
  const RunSummary run = ExpectBadDayToPass(829798607, {.has_old_copies = true});
  EXPECT_GT(run.bad_days[static_cast<size_t>(Event::kOldCopy)], 0u);
}

TEST(SimBadDaysTest, SitesAreSwitchedAndLost) {
  RunSummary all;
  for (uint64_t seed = 1; seed <= 10; ++seed)
    all.Add(ExpectBadDayToPass(seed, {.is_bad_day = true, .has_sites = true}));
  for (auto i = static_cast<size_t>(Event::kSiteSwitch); i < all.bad_days.size(); ++i) {
    EXPECT_GT(all.bad_days[i], 0u) << kEventNames[i];
  }
}

TEST(SimBadDaysTest, SitesAreSwitchedAndLostAmidOtherFaults) {
  const PlanLimits limits{
      .with = {Fault::kPowerLoss, Fault::kPartition, Fault::kMessageLoss, Fault::kTransfer},
      .is_bad_day = true,
      .has_sites = true};
  RunSummary all;
  for (uint64_t seed = 1; seed <= 5; ++seed) all.Add(ExpectBadDayToPass(seed, limits));
  EXPECT_GT(all.bad_days[static_cast<size_t>(Event::kSiteSwitch)], 0u);
  EXPECT_GT(all.bad_days[static_cast<size_t>(Event::kTakeover)], 0u);
  EXPECT_GT(all.acknowledged, 0u);
}

// A member joins after a takeover, gets three entries, and is then the survivor of a recovery.
TEST(SimBadDaysTest, ASurvivorThatHasJustJoinedCatchesUpFromTheBackup) {
  const RunSummary run = ExpectBadDayToPass(628236885, {.is_bad_day = true, .has_sites = true});
  EXPECT_GT(run.bad_days[static_cast<size_t>(Event::kTakeover)], 0u);
}

TEST(SimBadDaysTest, ASeedAlwaysGivesTheSameRun) {
  const uint64_t hash = ExpectBadDayToPass(1).hash;
  EXPECT_EQ(ExpectBadDayToPass(1).hash, hash);
  EXPECT_NE(ExpectBadDayToPass(2).hash, hash);
}

}  // namespace
}  // namespace raftkv::sim
