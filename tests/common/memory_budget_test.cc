#include "common/machine/memory_budget.h"

#include <gtest/gtest.h>

namespace raftkv {
namespace {

TEST(MemoryBudget, WithoutALimitNothingShrinks) {
  const MemoryBudget budget;
  EXPECT_EQ(budget.ForBuffer(64 << 20), 64u << 20);
  EXPECT_FALSE(budget.IsShort());
}

TEST(MemoryBudget, EachUseGetsWhatTheOthersLeaveButNeverNothing) {
  MemoryBudget budget(256 << 20, 90 << 20, [] { return 0; });
  EXPECT_LT(budget.pool_bytes(), (256u - 90) << 20);
  budget.Add(MemoryBudget::kScans, 1000);
  EXPECT_EQ(budget.RoomFor(MemoryBudget::kScans), budget.pool_bytes());
  EXPECT_EQ(budget.RoomFor(MemoryBudget::kWrites), budget.pool_bytes() - 1000);
  budget.Add(MemoryBudget::kScans, 1 << 30);
  EXPECT_GT(budget.RoomFor(MemoryBudget::kWrites), 2u << 20);
}

TEST(MemoryBudget, StopsLendingBeforeItWantsMemoryBack) {
  uint64_t held = 92 << 20;
  const MemoryBudget budget(256 << 20, 90 << 20, [&held] { return held; });
  EXPECT_EQ(budget.SpareBytes(), 100u << 20);
  held = 200 << 20;
  EXPECT_EQ(budget.SpareBytes(), 0u);
  EXPECT_FALSE(budget.IsShort());
  held = 240 << 20;
  EXPECT_TRUE(budget.IsShort());
}

}  // namespace
}  // namespace raftkv
