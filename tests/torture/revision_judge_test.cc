#include "torture/judges/revision_judge.h"

#include <gtest/gtest.h>

namespace raftkv::torture {
namespace {

TEST(RevisionJudge, EachMemberIsComparedWithItself) {
  RevisionJudge judge(/*has_power_cuts=*/false);
  judge.Add(1, "n1", 9);
  judge.Add(2, "n2", 5);
  judge.Add(1, "n1", 9);
  EXPECT_EQ(judge.problem(), "");
  judge.Add(1, "n1", 8);
  EXPECT_EQ(judge.problem(), "the revision of n1 went back from 9 to 8");
}

TEST(RevisionJudge, APowerCutExcusesOnlyTheLastMoment) {
  RevisionJudge judge(/*has_power_cuts=*/true);
  for (int64_t revision = 1; revision <= 30; ++revision) judge.Add(1, "n1", revision);
  judge.Add(1, "n1", 28);
  EXPECT_EQ(judge.problem(), "");
  judge.Add(1, "n1", 1);
  EXPECT_NE(judge.problem(), "");
}

}  // namespace
}  // namespace raftkv::torture
