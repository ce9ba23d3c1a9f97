// When a node flushes, cuts its log, and raises alarms; time is by hand.

#include "server/upkeep/upkeep.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/upkeep/fake_member.h"

namespace raftkv::server {
namespace {

using std::chrono::seconds;

TEST(UpkeepPlanTest, AFlushIsDuePastAnyLimit) {
  const FlushLimits limits{.entries_max = 10, .bytes_max = 1000, .apply_us_max = 500};
  EXPECT_FALSE(FlushIsDue(limits, Index(15), Index(5), {1000, 500}));
  EXPECT_TRUE(FlushIsDue(limits, Index(16), Index(5), {}));
  EXPECT_TRUE(FlushIsDue(limits, Index(6), Index(5), {.bytes = 1001}));
  EXPECT_TRUE(FlushIsDue(limits, Index(6), Index(5), {.apply_us = 501}));
  EXPECT_FALSE(FlushIsDue(limits, Index(5), Index(5), {1 << 20, 1 << 20})) << "nothing to flush";
}

TEST(UpkeepPlanTest, TheMeterNeverAnswersTooLittle) {
  ReplayMeter meter;
  meter.Sample(Index(0), 0);
  meter.Sample(Index(10), 100);
  meter.Sample(Index(20), 300);
  EXPECT_EQ(meter.After(Index(0)), 300u);
  EXPECT_EQ(meter.After(Index(9)), 300u);
  EXPECT_EQ(meter.After(Index(10)), 200u);
  EXPECT_EQ(meter.After(Index(15)), 200u);
  EXPECT_EQ(meter.After(Index(20)), 0u);
  meter.Sample(Index(20), 350);  // handed to apply, not applied yet
  EXPECT_EQ(meter.After(Index(20)), 0u);
}

TEST(UpkeepPlanTest, TheMeterStaysAccurateUnderSlowWrites) {
  ReplayMeter meter;
  Index far;
  for (uint64_t i = 1; i <= 100'000; ++i) {
    meter.Sample(Index(i), 100 * i);
    far = meter.Back(2'000'000);
  }
  EXPECT_LE(far, Index(80'000));
  EXPECT_GT(far, Index(79'500));
}

TEST(UpkeepPlanTest, TheMeterNeverReachesBackTooLittle) {
  ReplayMeter meter;
  EXPECT_TRUE(meter.Back(0).none());
  meter.Sample(Index(10), 100);
  meter.Sample(Index(20), 300);
  meter.Sample(Index(30), 600);
  EXPECT_TRUE(meter.Back(501).none());
  EXPECT_EQ(meter.Back(500), Index(10));
  EXPECT_EQ(meter.Back(301), Index(10)) << "at 20 there are only 300 behind";
  EXPECT_EQ(meter.Back(300), Index(20));
  EXPECT_EQ(meter.Back(1), Index(20));
  meter.Sample(Index(40), 600);
  EXPECT_EQ(meter.Back(300), Index(20));
  EXPECT_EQ(meter.Back(0), Index(40));
}

TEST(UpkeepPlanTest, TheMeterIsBounded) {
  ReplayMeter meter;
  for (uint64_t i = 1; i <= 100'000; ++i) meter.Sample(Index(i), i * 10);
  EXPECT_GE(meter.After(Index(50'000)), 500'000u);
}

TEST(UpkeepPlanTest, TheCutStaysBehindTheDurableState) {
  CutState state{.first = Index(1), .durable_applied = Index(100), .tail = 40, .step_min = 10};
  EXPECT_EQ(CutTarget(state), Index(60));
  state.step_max = 25;
  EXPECT_EQ(CutTarget(state), Index(25));
  state.first = Index(26);
  EXPECT_EQ(CutTarget(state), Index(50));
  state.first = Index(51);
  EXPECT_EQ(CutTarget(state), Index(60)) << "ten entries are worth a cut";
  state.first = Index(52);
  EXPECT_TRUE(CutTarget(state).none()) << "nine are not";
  state.first = Index(1);
  state.durable_applied = Index(40);
  EXPECT_TRUE(CutTarget(state).none());
  state.durable_applied = Index();
  EXPECT_TRUE(CutTarget(state).none());
}

TEST(UpkeepPlanTest, TheSpaceAlarmDoesNotFlap) {
  EXPECT_EQ(SpaceAlarmChange(false, 1000, 1000), std::nullopt);
  EXPECT_EQ(SpaceAlarmChange(false, 999, 1000), true);
  EXPECT_EQ(SpaceAlarmChange(true, 999, 1000), std::nullopt);
  EXPECT_EQ(SpaceAlarmChange(true, 1249, 1000), std::nullopt);
  EXPECT_EQ(SpaceAlarmChange(true, 1250, 1000), false);
}

// A node made of numbers.
struct Fake : FakeMember {
  Index durable;
  bool deletes = true;
  int flushes = 0;
  int log_flushes = 0;
  size_t cuts_at_log_flush = 0;
  std::vector<Index> cuts;
  DiskSpace space = DiskSpace::kPlenty;

  Fake() {
    replica.role = raft::Role::kLeader;
    replica.first = Index(1);
  }

  StatusOr<Index> DurableApplied() const override { return durable; }
  Status FlushState() override {
    ++flushes;
    durable = applied_index;
    return Status::Ok();
  }
  Status FlushLog() override {
    ++log_flushes;
    cuts_at_log_flush = cuts.size();
    return Status::Ok();
  }
  void CutLog(Index index) override { cuts.push_back(index); }
  MemberProgress progress() const override {
    MemberProgress result = threads;
    result.log_deleted_to = deletes && !cuts.empty() ? cuts.back() + 1 : Index(1);
    return result;
  }

  FakeExecutor executor;
  void Step(Upkeep* upkeep, Upkeep::Clock::time_point now) {
    executor.now = now;
    upkeep->Step(space, /*needs_small_flushes=*/space != DiskSpace::kPlenty);
  }
};

UpkeepOptions Options() {
  UpkeepOptions options;
  options.flush = {.entries_max = 100, .bytes_max = 1000, .apply_us_max = 500};
  options.log_tail_entries = 40;
  return options;
}

TEST(UpkeepTest, FlushesByBytesAndCutsBehindTheFlush) {
  Fake node;
  Upkeep maintenance(Options(), &node, &node.executor);
  auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.Step(&maintenance, now);
  node.applied_index = Index(90);
  node.bytes = 900;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 0);
  EXPECT_TRUE(node.cuts.empty()) << "nothing is durable yet";
  node.applied_index = Index(95);
  node.bytes = 1001;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 1);
  EXPECT_EQ(node.cuts, std::vector<Index>{Index(55)});
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 1);
  EXPECT_EQ(node.cuts.size(), 1u) << "one that is on its way is not asked for again";
  EXPECT_EQ(maintenance.stats().flushes, 1u);
}

TEST(UpkeepTest, FlushesWhatTookLongToApply) {
  Fake node;
  Upkeep maintenance(Options(), &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.Step(&maintenance, now);
  node.applied_index = Index(10);
  node.threads.apply_us = 500;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 0);
  node.applied_index = Index(11);
  node.threads.apply_us = 501;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 1);
  node.applied_index = Index(20);
  node.threads.apply_us = 1000;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 1) << "only what came after the flush counts";
}

TEST(UpkeepTest, KeepsFewerEntriesWhereTheyAreLarge) {
  Fake node;
  UpkeepOptions options = Options();
  options.log_tail_bytes = 5000;
  Upkeep maintenance(options, &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  for (uint64_t i = 1; i <= 100; ++i) {  // 500 bytes each: ten of them, not forty, are kept
    node.applied_index = Index(i);
    node.bytes = 500 * i;
    node.Step(&maintenance, now);
    if (!node.cuts.empty()) {
      EXPECT_EQ(node.cuts.back(), Index(i - 10));
    }
  }
  EXPECT_FALSE(node.cuts.empty());
}

// Of large entries few are kept, but for a follower that is behind as many as the other limits let.
TEST(UpkeepTest, KeepsWhatAFollowerNeeds) {
  Fake node;
  UpkeepOptions options = Options();
  options.log_tail_bytes = 15'000;
  options.log_tail_bytes_idle = 5000;
  Upkeep maintenance(options, &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  const auto write_up_to = [&](uint64_t last) {
    for (uint64_t i = node.applied_index.value() + 1; i <= last; ++i) {
      node.applied_index = Index(i);
      node.bytes = 500 * i;
      node.Step(&maintenance, now);
      if (!node.cuts.empty()) node.replica.first = node.cuts.back() + 1;
    }
    return node.cuts.back();
  };
  EXPECT_EQ(write_up_to(100), Index(90));
  node.replica.role = raft::Role::kFollower;
  node.replica.held_by_all = Index(94);
  EXPECT_EQ(write_up_to(120), Index(94));
  // 30 entries are 15,000 bytes. A cut comes once it is worth it.
  const Index later = write_up_to(140);
  EXPECT_LE(later, Index(110));
  EXPECT_GT(later, Index(100));
  node.replica.held_by_all = Index(150);
  EXPECT_GT(write_up_to(150), Index(135));
}

TEST(UpkeepTest, KeepsMoreEntriesToSpareAFollowerALargeSnapshot) {
  const auto kept = [](uint64_t behind, uint64_t snapshot_mib, DiskSpace space = DiskSpace::kPlenty,
                       uint64_t entry_bytes = 100) {
    constexpr uint64_t kLast = 150'000;
    Fake node;
    UpkeepOptions options = Options();
    options.log_tail_entries = 5000;
    options.log_tail_bytes = 100'000'000;
    options.snapshot_bytes = [snapshot_mib] { return snapshot_mib << 20; };
    Upkeep maintenance(options, &node, &node.executor);
    node.replica.role = raft::Role::kFollower;
    node.replica.held_by_all = Index(kLast - behind);
    for (uint64_t i = 1000; i <= kLast; i += 1000) {
      node.applied_index = Index(i);
      node.bytes = entry_bytes * i;
      maintenance.Step(space, /*needs_small_flushes=*/false);
    }
    return kLast - node.cuts.at(node.cuts.size() - 1).value();
  };
  EXPECT_EQ(kept(0, 600), 5000u);
  EXPECT_EQ(kept(20'000, 600), 20'000u);
  EXPECT_EQ(kept(20'000, 10), 5000u) << "such a snapshot is cheap";
  EXPECT_EQ(kept(140'000, 60'000), 100'000u);
  EXPECT_EQ(kept(20'000, 600, DiskSpace::kLow), 5000u);
  EXPECT_EQ(kept(20'000, 600, DiskSpace::kPlenty, 10'000), 10'000u) << "the bytes are limited too";
}

TEST(UpkeepTest, KeepsNoMoreEntriesIfTheyAreOfUnknownSizeOrOfNoUse) {
  const auto kept = [](uint64_t applied_at_start, uint64_t held_by_all) {
    constexpr uint64_t kLast = 150'000;
    Fake node;
    UpkeepOptions options = Options();
    options.log_tail_entries = 5000;
    options.snapshot_bytes = [] { return uint64_t{600} << 20; };
    Upkeep maintenance(options, &node, &node.executor);
    node.replica.role = raft::Role::kFollower;
    node.replica.first = Index(1000);
    node.replica.held_by_all = Index(held_by_all);
    for (const uint64_t applied : {applied_at_start, kLast}) {
      node.applied_index = Index(applied);
      maintenance.Step(DiskSpace::kPlenty, /*needs_small_flushes=*/false);
    }
    return kLast - node.cuts.at(node.cuts.size() - 1).value();
  };
  EXPECT_EQ(kept(2000, 120'000), 30'000u);
  EXPECT_EQ(kept(2000, 0), 76'800u) << "a new leader has not heard from the member yet";
  EXPECT_EQ(kept(2000, 500), 5000u) << "the member needs a snapshot anyway";
  EXPECT_EQ(kept(149'000, 120'000), 5000u) << "the entries are from before the start";
}

TEST(UpkeepPlanTest, TheLeaderKeepsWhatAFollowerMayAskFor) {
  const auto follower = [](uint64_t match) {
    raft::PeerStatus status;
    status.match = Index(match);
    return status;
  };
  EXPECT_TRUE(FirstNeeded({}, Index(50)).none());
  EXPECT_EQ(FirstNeeded(std::vector{follower(80), follower(60)}, Index(50)), Index(61));
  // It will get a snapshot.
  EXPECT_EQ(FirstNeeded(std::vector{follower(80), follower(48)}, Index(50)), Index(81));
  EXPECT_EQ(FirstNeeded(std::vector{follower(49)}, Index(50)), Index(50));
  // Unknown yet.
  EXPECT_EQ(FirstNeeded(std::vector{follower(80), follower(0)}, Index(50)), Index(50));
  // One that has a snapshot up to 69, which it has not confirmed yet.
  raft::PeerStatus fresh = follower(48);
  fresh.next = Index(70);
  EXPECT_EQ(FirstNeeded(std::vector{follower(80), fresh}, Index(50)), Index(70));
}

TEST(UpkeepTest, FlushesTheLogOnceWhatWasCutOffIsDeleted) {
  Fake node;
  node.deletes = false;
  UpkeepOptions options = Options();
  options.log_flush_entries = 150;
  options.log_flush_bytes = 1'000'000;
  Upkeep maintenance(options, &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.applied_index = Index(101);
  for (int i = 0; i < 30; ++i) node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 0) << "too little for that";
  node.applied_index = Index(202);
  for (int i = 0; i < 5; ++i) node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 0);
  node.deletes = true;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 1);
  node.deletes = false;
  node.applied_index = Index(404);
  for (int i = 0; i < 30; ++i) node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 2) << "not kept for ever";
}

TEST(UpkeepTest, TheLogIsNotFlushedHalfwayBetweenTwoFlushesOfTheState) {
  Fake node;
  UpkeepOptions options = Options();
  options.log_flush_entries = 150;
  options.log_flush_bytes = 1'000'000;
  Upkeep maintenance(options, &node, &node.executor);
  for (const uint64_t applied : {101, 190, 202}) {
    EXPECT_EQ(node.log_flushes, 0) << "before " << applied;
    node.applied_index = Index(applied);
    for (int i = 0; i < 5; ++i)
      node.Step(&maintenance, Upkeep::Clock::time_point{} + seconds(1000));
  }
  EXPECT_EQ(node.log_flushes, 1);
}

TEST(UpkeepTest, FlushesTheLogOnceAfterTheCutWasCarriedOut) {
  Fake node;
  std::vector<UpkeepTask> took;
  UpkeepOptions options = Options();
  options.on_timed = [&took](UpkeepTask task, double) { took.push_back(task); };
  Upkeep maintenance(options, &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.applied_index = Index(101);
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 1);
  EXPECT_EQ(node.cuts.size(), 1u);
  EXPECT_EQ(node.log_flushes, 0) << "what the cut takes off would be written out";
  node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 1);
  EXPECT_EQ(node.cuts_at_log_flush, 1u);
  node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 1) << "no WAL was freed since";
  // RocksDB flushes kv by itself too, when its memtable is full.
  node.applied_index = Index(151);
  node.durable = Index(150);
  node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 1);
  node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 2);
  EXPECT_EQ(node.flushes, 1);
  EXPECT_EQ(maintenance.stats().log_flushes, 2u);
  EXPECT_EQ(took, (std::vector{UpkeepTask::kFlush, UpkeepTask::kFlushLog, UpkeepTask::kFlushLog}));
}

TEST(UpkeepTest, CutsNothingThatASnapshotUnderWayNeeds) {
  Fake node;
  Upkeep maintenance(Options(), &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.applied_index = node.durable = Index(500);
  node.threads.is_sending_snapshot = true;
  node.Step(&maintenance, now);
  EXPECT_TRUE(node.cuts.empty());
  node.threads.is_sending_snapshot = false;
  node.Step(&maintenance, now);
  EXPECT_EQ(node.cuts, std::vector<Index>{Index(460)});
}

TEST(UpkeepTest, KeepsTheLogAfterASnapshotUnlessTheDiskIsLow) {
  for (const DiskSpace space : {DiskSpace::kPlenty, DiskSpace::kLow}) {
    Fake node;
    Upkeep maintenance(Options(), &node, &node.executor);
    node.applied_index = node.durable = Index(500);
    node.threads.snapshots_delivered = 1;
    node.space = space;
    node.Step(&maintenance, {});
    EXPECT_EQ(node.cuts.empty(), space == DiskSpace::kPlenty);
  }
}

TEST(UpkeepTest, OnAFullDiskTheLogKeepsOnlyWhatAFollowerNeeds) {
  Fake node;
  UpkeepOptions options = Options();
  options.log_flush_entries = options.log_flush_bytes = 1'000'000;
  Upkeep maintenance(options, &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.applied_index = Index(30);
  node.replica.peers.emplace_back().match = Index(27);
  node.Step(&maintenance, now);
  EXPECT_EQ(node.flushes, 0);
  node.space = DiskSpace::kFull;
  for (int i = 0; i < 5; ++i) node.Step(&maintenance, now + seconds(i));
  EXPECT_EQ(node.flushes, 1);
  EXPECT_EQ(node.cuts, std::vector<Index>{Index(27)});
  EXPECT_EQ(node.log_flushes, 1) << "nothing was applied since the first";
  EXPECT_EQ(maintenance.stats().tidied_to, Index(28));
}

TEST(UpkeepTest, TidyingStartsOverWhenTheDiskFillsUp) {
  Fake node;
  Upkeep maintenance(Options(), &node, &node.executor);
  const auto now = Upkeep::Clock::time_point{} + seconds(1000);
  node.applied_index = Index(60);
  maintenance.Tidy();
  node.Step(&maintenance, now);
  node.applied_index = Index(90);
  node.space = DiskSpace::kFull;
  for (int i = 0; i < 5; ++i) node.Step(&maintenance, now);
  EXPECT_EQ(node.log_flushes, 1);
  EXPECT_EQ(maintenance.stats().tidied_to, Index(91)) << "no entry is written again";
}

TEST(UpkeepTest, TidyingFreesTheLogButKeepsItsTail) {
  Fake node;
  UpkeepOptions options = Options();
  options.log_flush_entries = options.log_flush_bytes = 1'000'000;
  Upkeep maintenance(options, &node, &node.executor);
  node.applied_index = Index(90);
  maintenance.Tidy();
  for (int i = 0; i < 5; ++i) node.Step(&maintenance, Upkeep::Clock::time_point{} + seconds(i));
  EXPECT_EQ(node.log_flushes, 1);
  EXPECT_EQ(maintenance.stats().tidied_to, Index(51));
}

}  // namespace
}  // namespace raftkv::server
