#include "server/admission/rooms/memory_budget.h"

#include <gtest/gtest.h>

#include "common/machine/buffer_pool.h"
#include "common/machine/memory_plan.h"
#include "server/admission/rooms/memory_hold.h"

namespace raftkv {
namespace {

TEST(MemoryBudget, OnALargeMachineNothingShrinks) {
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

TEST(MemoryBudget, AClientThatHoldsLittleGetsTheReserveWhileThatIsReallyFree) {
  uint64_t held = 200 << 20;
  MemoryBudget budget(256 << 20, 90 << 20, [&held] { return held; });
  MemoryHold careless(&budget, MemoryBudget::kRequests);
  careless.SetHolder({1, 1});
  while (careless.TryResize(careless.bytes() + (1 << 20))) {
  }
  EXPECT_LE(careless.bytes(), budget.pool_bytes());
  for (int round = 0; round < 10; ++round) {
    MemoryHold quiet(&budget, MemoryBudget::kRequests);
    quiet.SetHolder({2, 2});
    EXPECT_TRUE(quiet.TryResize(3 << 20));
    EXPECT_FALSE(quiet.TryResize(budget.reserve_bytes()));
  }
  EXPECT_EQ(budget.used(MemoryBudget::kRequests), careless.bytes());
  held = 240 << 20;
  EXPECT_FALSE(budget.TakeReserve({2, 2}, 3 << 20));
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

TEST(MemoryBudget, RefusesConnectionsFirstAndProbesLastEvenIfLeasesHaveTakenTheirShare) {
  MemoryBudget budget(256 << 20, 90 << 20, [] { return 200 << 20; });  // has nothing to lend
  EXPECT_TRUE(budget.TryTake(MemoryBudget::kLeases, 64 << 20));
  EXPECT_FALSE(budget.TryTake(MemoryBudget::kLeases, 64));
  for (const auto rank : {MemoryBudget::kConnection, MemoryBudget::kStream, MemoryBudget::kRenewal,
                          MemoryBudget::kCall, MemoryBudget::kProbe}) {
    int taken = 0;
    while (taken < 256 && budget.TryTake(MemoryBudget::kClients, 1 << 20, rank)) ++taken;
    EXPECT_GT(taken, 0) << int{rank};
  }
  EXPECT_LT(budget.lasting_bytes(), 140u << 20);
  EXPECT_FALSE(MemoryHold(&budget, MemoryBudget::kClients).TryResize(1 << 20));
  EXPECT_EQ(budget.refusals().count(Limit::kClientMemory), 1u);
}

TEST(MemoryBudget, LendsFreeMemoryToConnectionsAndKeepsRoomForCalls) {
  uint64_t held = 100 << 20;
  MemoryBudget budget(256 << 20, 90 << 20, [&held] { return held; });
  const auto fill = [&budget](MemoryBudget::Rank rank) {
    int taken = 0;
    while (taken < 20'000 && budget.TryTake(MemoryBudget::kClients, 24 << 10, rank)) ++taken;
    return taken;
  };
  EXPECT_EQ(fill(MemoryBudget::kConnection), 10'240);
  held = 200 << 20;
  EXPECT_EQ(fill(MemoryBudget::kCall), 32 * 1024 / 24);
  EXPECT_GT(fill(MemoryBudget::kProbe), 600);
  budget.Set(MemoryBudget::kClients, 0);
  EXPECT_EQ(fill(MemoryBudget::kConnection), 4096) << "the loan ends when the clients leave";
}

TEST(MemoryBudget, AdmitsSmallWritesAfterLargeOnesHaveBorrowedBeyondThePool) {
  uint64_t held = 20 << 20;
  MemoryBudget budget(96 << 20, 34 << 20, [&held] { return held; });
  for (int i = 0; i < 26; ++i) ASSERT_TRUE(budget.AddWrite(400'000));
  held = 80 << 20;
  EXPECT_FALSE(budget.AddWrite(400'000));
  int admitted = 0;
  while (admitted < 1000 && budget.AddWrite(1000)) ++admitted;
  EXPECT_GT(admitted, 500);
  EXPECT_LT(admitted, 1000);
  for (int i = 0; i < 2; ++i) budget.RemoveWrite(1000);
  EXPECT_TRUE(budget.AddWrite(1000));
}

TEST(MemoryBudget, AdmitsOneRequestBeyondThePoolIfMemoryIsFree) {
  MemoryBudget budget(256 << 20, 90 << 20, [] { return 130 << 20; });
  EXPECT_FALSE(budget.TryTake(MemoryBudget::kRequests, 110 << 20));
  EXPECT_TRUE(budget.TryTake(MemoryBudget::kRequests, 90 << 20));
  EXPECT_FALSE(budget.TryTake(MemoryBudget::kRequests, 1 << 20));
}

TEST(MemoryBudget, CountsWhatWasTakenBeforeTheLimitChanged) {
  MemoryBudget budget;
  uint64_t seen = 0;
  EXPECT_TRUE(budget.HasChanged(&seen));
  budget.Add(MemoryBudget::kScans, 1000);
  EXPECT_FALSE(budget.HasChanged(&seen));
  budget.SetLimit(256 << 20, 90 << 20, 0);
  EXPECT_TRUE(budget.HasChanged(&seen));
  EXPECT_FALSE(budget.HasChanged(&seen));
  EXPECT_EQ(budget.RoomFor(MemoryBudget::kWrites), budget.pool_bytes() - 1000);
}

TEST(MemoryPlan, PrefersTheFlagAndMakesRoomForWhatLasts) {
  EXPECT_EQ(PlanMemory({}, uint64_t{64} << 30, 1 << 30).cache_bytes(), MemoryPlan().cache_bytes());
  EXPECT_EQ(PlanMemory({.limit_bytes = 1 << 30}, 256 << 20).limit_bytes, 1u << 30);
  EXPECT_EQ(PlanMemory({.limit_bytes = 256 << 20}, 1 << 30).limit_bytes, 256u << 20);
  EXPECT_EQ(PlanMemory({}, 256 << 20, 130 << 20).cache_bytes(),
            PlanMemory({}, 128 << 20).cache_bytes());
}

TEST(MemoryPlan, ShrinksAtOnceAndGrowsOnlyAfterAWhile) {
  const MemoryPlan small = PlanMemory({}, 256 << 20);
  const auto at = [](int seconds) { return MemoryPlanner::Time(std::chrono::seconds(seconds)); };
  const MemoryPlan large = PlanMemory({}, kUsualMachineBytes);
  MemoryPlanner planner(large);
  EXPECT_TRUE(planner.Step(small, at(0)));
  EXPECT_FALSE(planner.Step(large, at(1)));
  EXPECT_FALSE(planner.Step(small, at(2)));
  EXPECT_FALSE(planner.Step(large, at(5)));
  EXPECT_EQ(planner.plan(), small);
  EXPECT_TRUE(planner.Step(large, at(8)));
}

TEST(BufferPool, ReusesABufferOnlyAfterItsLastUserAndFreesItSoon) {
  const auto pool = std::make_shared<BufferPool>();
  auto shared = pool->Share(std::move(pool->Take(1000).append("sent")));
  const void* const memory = shared->data();
  EXPECT_NE(static_cast<const void*>(pool->Take(1000).data()), memory);
  shared.reset();
  EXPECT_EQ(pool->Take(2000).capacity(), 2000u);
  std::string again = pool->Take(1000);
  EXPECT_EQ(static_cast<const void*>(again.data()), memory);
  EXPECT_EQ(again, "");

  const BufferPool::Time start;
  pool->Share(std::move(again));
  pool->FreeUnused(start);
  pool->Share(pool->Take(2000));
  EXPECT_EQ(pool->bytes(), 3000u);
  pool->FreeUnused(start + BufferPool::kKeptFor);
  EXPECT_EQ(pool->bytes(), 2000u);
  pool->FreeUnused(start + 2 * BufferPool::kKeptFor);
  EXPECT_EQ(pool->bytes(), 0u);
}

}  // namespace
}  // namespace raftkv
