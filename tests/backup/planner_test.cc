// When the leader copies and reads back, and when it trusts the backup.
#include "backup/planner.h"

#include <gtest/gtest.h>

namespace raftkv::backup {
namespace {

class BackupPlanner : public testing::Test {
 protected:
  using Verdict = Planner::Verdict;
  static constexpr uint64_t kDayMs = 86'400'000;

  bool Pass(Verdict verdict) {
    if (!planner_.BeginPass(end_, now_ms_)) return false;
    End(verdict);
    return true;
  }
  void End(Verdict verdict) {
    planner_.OnVerdict(verdict, now_ms_);
    planner_.OnPassEnd();
  }
  bool Copy(Planner::CopyEnd end = Planner::CopyEnd::kWritten) {
    if (!planner_.BeginCopy(/*is_due=*/false, now_ms_)) return false;
    planner_.OnCopyEnd(end, now_ms_);
    return true;
  }

  Planner planner_{Pace(10'000, 7 * kDayMs, kDayMs, /*is_bucket=*/true)};
  uint64_t now_ms_ = 1;
  Index end_{1};
};

TEST_F(BackupPlanner, ARepairIsTrustedOnlyOnceItWasReadBack) {
  ASSERT_TRUE(Pass(Verdict::kDamaged));
  ASSERT_TRUE(Copy());
  EXPECT_FALSE(planner_.is_trusted());
  EXPECT_FALSE(Copy());
  ASSERT_TRUE(Pass(Verdict::kWhole));
  EXPECT_TRUE(planner_.is_trusted());
}

TEST_F(BackupPlanner, AVerdictDoesNotCoverWhatHappenedDuringItsPass) {
  ASSERT_TRUE(planner_.BeginPass(end_, now_ms_));
  planner_.OnSuspicion();
  EXPECT_TRUE(planner_.is_pass_outdated());
  End(Verdict::kWhole);
  EXPECT_FALSE(planner_.is_trusted());

  ASSERT_TRUE(planner_.BeginPass(end_, now_ms_));
  planner_.AskForCopy(1);
  ASSERT_TRUE(Copy());
  End(Verdict::kDamaged);
  EXPECT_EQ(planner_.ticket_of_pass(), 0u);
  EXPECT_FALSE(Copy());
  ASSERT_TRUE(Pass(Verdict::kWhole));
  EXPECT_EQ(planner_.ticket_of_pass(), 1u);
}

TEST_F(BackupPlanner, APlaceThatSpoilsEveryCopyGetsFewButAnOperatorNeedNotWait) {
  int copies = 0;
  for (; now_ms_ < kDayMs; now_ms_ += 3000) {
    Pass(Verdict::kDamaged);
    copies += Copy() ? 1 : 0;
  }
  EXPECT_GT(copies, 24);
  EXPECT_LT(copies, 40);
  planner_.AskForCopy(1);
  EXPECT_TRUE(Copy(Planner::CopyEnd::kFailed));
  EXPECT_FALSE(Copy());
  now_ms_ += 2000;
  EXPECT_TRUE(Copy());
}

TEST_F(BackupPlanner, AnIdleBucketIsLookedAtLessOften) {
  ASSERT_TRUE(Pass(Verdict::kWhole));
  now_ms_ += 600'000;
  EXPECT_FALSE(Pass(Verdict::kWhole));
  ++end_;
  EXPECT_TRUE(Pass(Verdict::kWhole));
  now_ms_ += 1'800'000;
  EXPECT_TRUE(Pass(Verdict::kWhole));
}

}  // namespace
}  // namespace raftkv::backup
