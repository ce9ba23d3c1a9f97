#include "server/upkeep/level_rise.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

class LevelRiseTest : public testing::Test {
 protected:
  static constexpr uint32_t kNewest = store::kFeatureLevel;

  uint32_t Follow(uint32_t common_level, size_t published, size_t configured) {
    return rise_.Follow({common_level, configured, published}, now_);
  }

  LevelRise rise_;
  LevelRise::Time now_{std::chrono::hours(1)};
};

TEST_F(LevelRiseTest, ANewClusterDoesNotWaitForMembersThatHaveNeverRun) {
  EXPECT_EQ(Follow(kNewest, 0, 3), 11u);
  EXPECT_EQ(Follow(kNewest, 2, 3), kNewest);
}

TEST_F(LevelRiseTest, RisesAtOnceWithTheLastUpgradeAndStaysWhenAMemberIsAdded) {
  EXPECT_EQ(Follow(11, 3, 3), 11u);
  EXPECT_EQ(Follow(kNewest, 3, 3), kNewest);
  EXPECT_EQ(Follow(kNewest, 3, 4), kNewest);
  EXPECT_EQ(Follow(7, 4, 4), 7u);
}

TEST_F(LevelRiseTest, WaitsForWhatReplacesAnOlderMember) {
  Follow(11, 3, 3);
  EXPECT_EQ(Follow(kNewest, 2, 2), 11u);
  now_ += 10 * LevelRise::kReturnMax;
  EXPECT_EQ(Follow(kNewest, 2, 3), 11u);
  EXPECT_EQ(Follow(kNewest, 3, 3), kNewest);
}

TEST_F(LevelRiseTest, RisesAWhileAfterAnOlderMemberIsRemovedForGood) {
  Follow(11, 4, 4);
  now_ += LevelRise::kReturnMax / 2;
  EXPECT_EQ(Follow(kNewest, 3, 3), 11u);
  now_ += LevelRise::kReturnMax / 2;
  EXPECT_EQ(Follow(kNewest, 3, 3), kNewest);
}

}  // namespace
}  // namespace raftkv::server
