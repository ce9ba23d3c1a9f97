#include "server/node/cache_fitter.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

class CacheFitterTest : public testing::Test {
 protected:
  uint64_t CacheAt(uint64_t held_mebibytes) {
    return fitter_.Step(plan_, held_mebibytes << 20, now_);
  }

  MemoryPlan plan_ = PlanMemory({}, 256 << 20);
  MemoryPlanner::Time now_;
  CacheFitter fitter_;
};

TEST_F(CacheFitterTest, FullCachesAndLastingStateTakeNothingFromIt) {
  for (const uint64_t lasting : {0, 128 << 20}) {
    plan_ = PlanMemory({}, 256 << 20, lasting);
    EXPECT_EQ(CacheAt(((plan_.cache_bytes() + lasting) >> 20) + 24), plan_.block_cache_bytes);
  }
}

TEST_F(CacheFitterTest, ShrinksAtOnceByWhatIsTooMuch) {
  const uint64_t cache = CacheAt(170);
  EXPECT_LE(cache, plan_.block_cache_bytes - (10 << 20));
  EXPECT_GT(cache, plan_.block_cache_bytes / 2);
  EXPECT_EQ(CacheAt(250), plan_.block_cache_bytes / 8);
}

TEST_F(CacheFitterTest, GrowsInStepsWhileThereIsRoom) {
  const uint64_t least = CacheAt(250);
  EXPECT_EQ(CacheAt(100), least);
  now_ += MemoryPlanner::kGrowAfter;
  EXPECT_EQ(CacheAt(158), least);
  for (uint64_t parts = 2; parts <= 9; ++parts) {
    now_ += MemoryPlanner::kGrowAfter;
    EXPECT_EQ(CacheAt(100), std::min(parts * least, plan_.block_cache_bytes));
  }
}

}  // namespace
}  // namespace raftkv::server
