#include <chrono>
#include <vector>

#include <gtest/gtest.h>

#include "server/space/space_watch.h"
#include "server/upkeep/fake_member.h"
#include "store/engine/engine_options.h"
#include "store/merges/merge_planner.h"

namespace raftkv::server {
namespace {

struct FakeDisk : FakeMember {
  std::vector<bool> changes;

  FakeDisk() {
    ExpectAlarms(etcdserverpb::NOSPACE, [this](NodeId member, bool is_raised) {
      EXPECT_EQ(member, id());
      changes.push_back(is_raised);
    });
  }
};

TEST(SpaceWatchTest, RaisesItsAlarmAtOnceAndRepeatsThatOnceASecond) {
  FakeDisk disk;
  SpaceWatch watch(1000, &disk);
  auto now = SpaceWatch::Clock::time_point{} + std::chrono::seconds(1000);
  const auto step = [&](uint64_t free_now, int milliseconds) {
    disk.free = free_now;
    watch.Step(now += std::chrono::milliseconds(milliseconds));
    return watch.level();
  };
  EXPECT_EQ(watch.room_bytes(), 4000u);
  EXPECT_EQ(step(2000, 100), DiskSpace::kPlenty);
  EXPECT_EQ(step(1000, 100), DiskSpace::kLow);
  EXPECT_TRUE(disk.changes.empty());
  EXPECT_EQ(step(999, 100), DiskSpace::kFull);
  EXPECT_EQ(watch.room_bytes(), 0u);
  step(999, 100);
  EXPECT_EQ(disk.changes, std::vector<bool>{true});
  step(999, 1000);
  disk.is_space_alarm_raised = true;
  EXPECT_EQ(step(1100, 1000), DiskSpace::kFull);
  EXPECT_EQ(disk.changes, (std::vector<bool>{true, true}));
  step(1300, 100);
  EXPECT_EQ(disk.changes, (std::vector<bool>{true, true, false}));
  disk.is_space_alarm_raised = false;
  step(999, 100);
  step(999, 100);
  EXPECT_EQ(disk.changes, (std::vector<bool>{true, true, false, true}))
      << "also right after lowering it";
}

TEST(SpaceWatchTest, FlushesThatNeedMoreThanHalfOfTheReserveCountAsUsedSpace) {
  FakeDisk disk;
  disk.free = 2000;
  SpaceWatch watch(1000, &disk);
  SpaceWatch::Clock::time_point now;
  const auto step = [&](uint64_t unflushed) {
    disk.unflushed = unflushed;
    watch.Step(now += std::chrono::seconds(1));
    return watch.level();
  };
  step(250);
  EXPECT_FALSE(watch.needs_small_flushes());
  step(251);
  EXPECT_TRUE(watch.needs_small_flushes()) << "long before the alarm";
  EXPECT_EQ(step(1500), DiskSpace::kPlenty);
  EXPECT_EQ(step(1501), DiskSpace::kFull);
  disk.is_space_alarm_raised = true;
  step(9000);
  EXPECT_EQ(disk.changes, std::vector<bool>{true});
  EXPECT_EQ(watch.free_bytes(), 2000u) << "metrics show what is free now";
  step(0);
  EXPECT_EQ(disk.changes, (std::vector<bool>{true, false}));
}

TEST(SpaceWatchTest, AStepIsUrgentBeforeWritesCanHaveUsedTheRoom) {
  FakeDisk disk;
  disk.free = 144 << 20;
  SpaceWatch watch(64 << 20, &disk);
  SpaceWatch without_reserve(0, &disk);
  EXPECT_FALSE(watch.IsStepUrgent()) << "the node has not started";
  watch.Step({});
  without_reserve.Step({});
  disk.bytes = 9 << 20;
  EXPECT_FALSE(watch.IsStepUrgent());
  disk.bytes = 10 << 20;
  EXPECT_TRUE(watch.IsStepUrgent());
  disk.free = 0;
  watch.Step({});
  EXPECT_FALSE(watch.IsStepUrgent()) << "a full disk is not looked at after each small write";
  disk.bytes = 1 << 30;
  EXPECT_FALSE(without_reserve.IsStepUrgent());
}

TEST(SpaceWatchTest, MembersShareTheSpaceForWritesInProgress) {
  FakeDisk disk;
  disk.free = 150 << 20;
  disk.unflushed = 30 << 20;
  SpaceWatch watch(64 << 20, &disk);
  watch.Step({});
  EXPECT_EQ(watch.WriteBytesLimit(1), 30u << 20);
  EXPECT_EQ(watch.WriteBytesLimit(3), 10u << 20);
  disk.free = 63 << 20;
  watch.Step({});
  EXPECT_EQ(watch.WriteBytesLimit(3), 1u << 20) << "the alarm is on its way, but deletes go on";
  EXPECT_EQ(SpaceWatch(0, &disk).WriteBytesLimit(3), UINT64_MAX);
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

store::MergeFacts FactsOfAnEmptyStore() {
  store::MergeFacts facts;
  for (int level = 0; level < 7; ++level) {
    facts.kv.levels.emplace_back(level, 0, std::vector<rocksdb::SstFileMetaData>());
  }
  facts.measure = [] { return store::StateSize(); };
  return facts;
}

TEST(MergePlannerTest, AMergeTakesHalfOfTheFreeSpaceAtMost) {
  store::MergePlanner planner({});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  const auto merge_mib = [&](uint64_t free_mib) {
    facts.free_bytes = free_mib << 20;
    return planner.Step(facts).settings.merge_bytes >> 20;
  };
  EXPECT_EQ(merge_mib(3200), 1600);
  EXPECT_EQ(merge_mib(3199), 800);
  EXPECT_EQ(merge_mib(3300), 800) << "the size does not flap";
  EXPECT_EQ(merge_mib(256), 100);
  EXPECT_EQ(merge_mib(0), 25);
  EXPECT_EQ(merge_mib(4800), 1600);
}

TEST(MergePlannerTest, ACompactionStopsBeforeTheDiskIsFullAndGoesOnWithMoreRoom) {
  store::MergePlanner planner({.reserve_bytes = 256 << 20});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  facts.is_disk_full = facts.is_requested = true;
  facts.compact_revision = 10;
  facts.free_bytes = 3 << 20;
  store::MergeOrders orders;
  for (int steps = 0; steps < 100 && !orders.answer; ++steps) {
    for (const store::MergeJob& job : orders.jobs) planner.OnDone(job.lane, size_t{0}, facts);
    orders = planner.Step(facts);
    EXPECT_EQ(orders.compaction_limit.value(), 0u);
  }
  EXPECT_EQ(orders.answer.value().code(), Code::kResourceExhausted);
  facts.is_requested = false;
  facts.free_bytes = 100 << 20;
  EXPECT_GT(planner.Step(facts).compaction_limit.value(), 0u);
}

TEST(MergePlannerTest, ACompactionIsLimitedWhereItsMemtablesWouldNotFitBeyondTheReserve) {
  const auto is_limited = [](uint64_t reserve_mib, uint64_t memtable_mib, uint64_t free_mib) {
    store::MergePlanner planner({.reserve_bytes = reserve_mib << 20});
    store::MergeFacts facts = FactsOfAnEmptyStore();
    facts.memtable_bytes = memtable_mib << 20;
    facts.compact_revision = 10;
    facts.free_bytes = free_mib << 20;
    return planner.Step(facts).compaction_limit.has_value();
  };
  EXPECT_TRUE(is_limited(256, 64, 511));
  EXPECT_FALSE(is_limited(256, 64, 512));
  EXPECT_TRUE(is_limited(32, 64, 287));
  EXPECT_FALSE(is_limited(32, 64, 288));
  EXPECT_TRUE(is_limited(256, 512, 1024));
  EXPECT_FALSE(is_limited(0, 64, 70));
}

TEST(MergePlannerTest, AllTablesAreMergedAtOnceIfOneIsTooLargeToCopy) {
  store::MergePlanner planner({.reserve_bytes = 64 << 20});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  facts.is_disk_full = facts.is_requested = true;
  facts.free_bytes = 50 << 20;
  facts.kv.levels.clear();
  for (int level = 0; level <= 6; ++level) {
    std::vector<rocksdb::SstFileMetaData> tables(level >= 4 ? 1 : 0);
    for (auto& table : tables) facts.kv.size += table.size = 60 << 20;
    facts.kv.levels.emplace_back(level, tables.size() * (60 << 20), std::move(tables));
  }
  int merges_of_all = 0;
  int busy_left = 20;
  store::MergeOrders orders;
  for (int steps = 0; steps < 100 && !orders.answer; ++steps) {
    for (const store::MergeJob& job : orders.jobs) {
      const bool is_busy = !job.tables.empty() && busy_left-- > 0;
      if (!is_busy && job.tables.size() == 3 && job.level == 6) ++merges_of_all;
      store::MergeResult result =
          Status(is_busy ? Code::kUnavailable : Code::kResourceExhausted, "refused");
      if (job.kind == store::MergeJob::Kind::kFlush) result = size_t{0};
      planner.OnDone(job.lane, result, facts);
    }
    facts.now += std::chrono::seconds(1);
    orders = planner.Step(facts);
  }
  EXPECT_EQ(merges_of_all, 1);
  EXPECT_EQ(orders.answer.value().code(), Code::kResourceExhausted);
}

TEST(MergePlannerTest, MarkersGatherOnlyDuringALongCompactionOfAStoreThatFitsOneMerge) {
  store::MergePlanner planner({});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  const auto gathers = [&](int64_t revisions, uint64_t table_mib, uint64_t free_mib) {
    facts.now += std::chrono::seconds(6);
    facts.compact_revision = revisions;
    facts.kv.size = table_mib << 20;
    facts.free_bytes = free_mib << 20;
    return planner.Step(facts).settings.level_base_bytes > 256 << 20;
  };
  EXPECT_FALSE(gathers(400'000, 100, 100'000)) << "its markers fit a memtable";
  EXPECT_FALSE(gathers(1'000'000, 2000, 100'000)) << "it removes little of the store";
  EXPECT_FALSE(gathers(9'000'000, 3000, 100'000)) << "one merge would take too long";
  EXPECT_TRUE(gathers(9'000'000, 2000, 100'000));
  EXPECT_FALSE(gathers(9'000'000, 2000, 7000)) << "the disk has filled up";
  EXPECT_TRUE(gathers(9'000'000, 2000, 100'000));
  for (const int64_t left : {20, 10, 0}) EXPECT_TRUE(gathers(left, 2000, 100'000));
  EXPECT_FALSE(gathers(0, 2000, 100'000)) << "it has left nothing to free";
}

TEST(MergePlannerTest, TablesFitTheReserveUnlessThereWouldBeTooMany) {
  const auto table_mib = [](uint64_t reserve_mib, uint64_t store_mib) {
    store::MergeFacts facts = FactsOfAnEmptyStore();
    facts.free_bytes = uint64_t{1} << 40;
    facts.kv.blob_file_size = store_mib << 20;
    store::MergePlanner planner({.reserve_bytes = reserve_mib << 20});
    return planner.Step(facts).settings.file_bytes >> 20;
  };
  EXPECT_EQ(table_mib(256, 0), 64);
  EXPECT_EQ(table_mib(64, 0), 16);
  EXPECT_EQ(table_mib(64, 100'000), 64);
}

TEST(MergePlannerTest, TheLogsDeletedEntriesAreDroppedOnceThereIsRoom) {
  store::MergePlanner planner({});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  facts.log_tidyings = 1;
  facts.measure_log = [] { return uint64_t{10} << 20; };
  const auto jobs_with = [&](uint64_t free_mib) {
    facts.now += std::chrono::minutes(1);
    facts.free_bytes = free_mib << 20;
    return planner.Step(facts).jobs.size();
  };
  EXPECT_EQ(jobs_with(19), 0u);
  ASSERT_EQ(jobs_with(20), 1u);
  planner.OnDone(store::MergeJob::kLog, Status(Code::kResourceExhausted, "no room"), facts);
  EXPECT_EQ(jobs_with(20), 0u) << "it would fail again";
  ASSERT_EQ(jobs_with(21), 1u);
  planner.OnDone(store::MergeJob::kLog, size_t{0}, facts);
  EXPECT_EQ(jobs_with(30), 0u);
}

TEST(MergePlannerTest, WhileWritesAreStoppedOnlySettingsThatLiftTheStopAreOrdered) {
  constexpr uint64_t kGibibyte = 1 << 30;
  store::MergePlanner planner({});
  store::MergeFacts facts = FactsOfAnEmptyStore();
  facts.free_bytes = 10 * kGibibyte;
  const store::MergeSettings before = planner.Step(facts).settings;
  ASSERT_TRUE(before.may_stall_writes);

  facts.kv.levels.clear();
  for (int level = 0; level < 7; ++level) {
    std::vector<rocksdb::SstFileMetaData> tables(level == 0 ? store::kLevel0StopsWrites : 0);
    for (rocksdb::SstFileMetaData& table : tables) table.being_compacted = true;
    facts.kv.levels.emplace_back(level, 0, std::move(tables));
  }
  facts.free_bytes = kGibibyte;
  EXPECT_TRUE(planner.Step(facts).settings == before);

  facts.stopped_merge_bytes = 2 * kGibibyte;
  facts.is_merge_pending = true;
  const store::MergeSettings paused = planner.Step(facts).settings;
  EXPECT_TRUE(paused.is_paused && !paused.may_stall_writes);
  EXPECT_LT(paused.merge_bytes, before.merge_bytes);
}

}  // namespace
}  // namespace raftkv::server
