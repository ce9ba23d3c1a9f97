#include <chrono>
#include <vector>

#include <gtest/gtest.h>

#include "server/upkeep/reclaim_plan.h"
#include "server/upkeep/space_watch.h"
#include "store/engine/merge_limiter.h"

namespace raftkv::server {
namespace {

TEST(SpaceWatchTest, RaisesItsAlarmAtOnceAndRepeatsThatOnceASecond) {
  uint64_t free = 5000;
  bool is_raised = false;
  std::vector<bool> changes;
  SpaceWatch watch(1000, {.free_bytes = [&]() -> StatusOr<uint64_t> { return free; },
                          .alarm_is_raised = [&] { return is_raised; },
                          .change_alarm = [&](bool raise) { changes.push_back(raise); }});
  auto now = SpaceWatch::Clock::time_point{} + std::chrono::seconds(1000);
  const auto step = [&](uint64_t free_now, int milliseconds) {
    free = free_now;
    watch.Step(now += std::chrono::milliseconds(milliseconds));
    return watch.level();
  };
  EXPECT_EQ(watch.room_bytes(), 4000u);
  EXPECT_EQ(step(2000, 100), DiskSpace::kPlenty);
  EXPECT_EQ(step(1000, 100), DiskSpace::kLow);
  EXPECT_TRUE(changes.empty());
  EXPECT_EQ(step(999, 100), DiskSpace::kFull);
  EXPECT_EQ(watch.room_bytes(), 0u);
  step(999, 100);
  EXPECT_EQ(changes, std::vector<bool>{true});
  step(999, 1000);
  is_raised = true;
  EXPECT_EQ(step(1100, 1000), DiskSpace::kFull);
  EXPECT_EQ(changes, (std::vector<bool>{true, true}));
  step(1300, 100);
  EXPECT_EQ(changes, (std::vector<bool>{true, true, false}));
  is_raised = false;
  step(999, 100);
  step(999, 100);
  EXPECT_EQ(changes, (std::vector<bool>{true, true, false, true}))
      << "also right after lowering it";
}

TEST(ReclaimPlanTest, WaitsTheLongerTheLessThereIsToGain) {
  constexpr uint64_t kGibibyte = 1 << 30;
  const std::chrono::milliseconds at_once(0);
  store::StateSize size{.table_bytes = kGibibyte, .entries = 1'000'000};
  EXPECT_EQ(ReclaimDelay(size, /*disk_is_full=*/true), std::nullopt) << "nothing was deleted";
  size.deletions = 10;
  EXPECT_GT(ReclaimDelay(size, false), std::chrono::minutes(30));
  EXPECT_EQ(ReclaimDelay(size, true), at_once);
  size.deletions = 300'000;
  EXPECT_EQ(ReclaimDelay(size, false), at_once);
  size.deletions = 10;
  size.blob_bytes = 10 * kGibibyte;
  EXPECT_EQ(ReclaimDelay(size, false), at_once) << "they may be most of the large values";
  size.deletions = 0;
  size.blob_garbage_bytes = kGibibyte;
  EXPECT_EQ(ReclaimDelay(size, false), std::nullopt) << "moving the others costs too much";
  size.blob_garbage_bytes = 5 * kGibibyte;
  EXPECT_EQ(ReclaimDelay(size, false), at_once);
}

TEST(MergeLimiterTest, AMergeTakesHalfOfTheFreeSpaceAtMost) {
  EXPECT_EQ(store::MergeHalvings(uint64_t{3200} << 20), 0);
  EXPECT_EQ(store::MergeHalvings(uint64_t{3199} << 20), 1);
  EXPECT_EQ(store::MergeHalvings(256 << 20), 4);
  EXPECT_EQ(store::MergeHalvings(0), 6);
}

}  // namespace
}  // namespace raftkv::server
