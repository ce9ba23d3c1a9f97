#include "server/upkeep/timekeeper.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/backup/backup_progress.h"
#include "server/upkeep/fake_member.h"

namespace raftkv::server {
namespace {

class TimekeeperTest : public testing::Test {
 protected:
  static constexpr int64_t kYearMs = 365ll * 24 * 3600 * 1000;

  TimekeeperTest() {
    view_.cluster_ms = 10 * kYearMs;
    view_.term = view_.term_start.term = Term(2);
    view_.term_start.after_revision = 7;
    view_.leader = NodeId(1);
    view_.voters = {NodeId(1), NodeId(2), NodeId(3)};
    view_.offset_ms = 0;
    view_.revision = 9;
    view_.was_shared = true;
  }

  // Runs for five seconds. Member i + 1 has a clock that is `offsets[i]` ahead of the cluster's.
  void Run(const std::vector<int64_t>& offsets) {
    for (int step = 0; step < 50; ++step) {
      view_.now += std::chrono::milliseconds(100);
      *view_.cluster_ms += 100;
      const auto cluster_ms = static_cast<int64_t>(*view_.cluster_ms);
      view_.wall_ms = cluster_ms + offsets[0];
      for (size_t i = 1; i < offsets.size(); ++i) {
        keeper_.OnClock(NodeId(i + 1), cluster_ms + offsets[i], view_.now);
      }
      keeper_.Step(view_);
    }
  }

  FakeMember local_;
  TimekeeperView view_;
  std::vector<store::ClockNote> notes_;
  Timekeeper keeper_{&local_,
                     [this](const store::ClockNote& note, Term, const LocalMember::Done& done) {
                       notes_.push_back(note);
                       view_.offset_ms = note.offset_ms;
                       done(Status::Ok());
                     }};
};

TEST_F(TimekeeperTest, ANewLeaderSharesTheCalendarOnlyIfNobodyHas) {
  Run({0, 0, 0});
  EXPECT_TRUE(notes_.empty());
  view_.was_shared = false;
  view_.term = view_.term_start.term = Term(3);
  Run({0, 0, 0});
  EXPECT_EQ(notes_.size(), 1u);
}

TEST_F(TimekeeperTest, OneWrongClockChangesNothingAlsoWhileAMemberIsDown) {
  Run({kYearMs, 0, 0});
  Run({0, -kYearMs, 0});
  Run({kYearMs, 0});
  EXPECT_TRUE(notes_.empty());
}

TEST_F(TimekeeperTest, DowntimeIsNotedOnceAndHoldsFromTheStartOfTheTerm) {
  Run({60'000, 60'010, kYearMs});
  EXPECT_EQ(notes_, (std::vector<store::ClockNote>{{60'000, 7, Index()}}));
}

TEST_F(TimekeeperTest, AStepOfAllClocksHoldsFromWhenTheyWereLastRight) {
  Run({0, 0, 0});
  Run({-9000, -9000, -9000});
  EXPECT_EQ(notes_, (std::vector<store::ClockNote>{{-9000, 9, Index()}}));
}

TEST_F(TimekeeperTest, AFollowerTellsEachNewLeaderItsClockAtOnce) {
  std::vector<NodeId> told;
  local_.on_notes = [&told](NodeId to, const peer::v1::Notes& notes) {
    EXPECT_EQ(notes.wall_ms(), 1234);
    told.push_back(to);
  };
  view_.wall_ms = 1234;
  for (const NodeId leader : {NodeId(2), NodeId(2), NodeId(3)}) {
    view_.leader = leader;
    keeper_.Step(view_);
  }
  EXPECT_EQ(told, (std::vector<NodeId>{NodeId(2), NodeId(3)}));
}

TEST(BackupProgressTest, KeepsTheLogUpToALimitAndAgainOnceTheBackupGoesOn) {
  BackupProgress progress({{}, Index(10), /*log_bytes=*/300}, /*held_bytes_max=*/1000);
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(10), 0, false), Index(1));
  progress.SetShipped("series", Index(10), /*has_copy=*/true);
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(20), 1000, false), Index(10));
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(21), 1001, false), Index());
  progress.SetShipped("series", Index(21), /*has_copy=*/true);
  EXPECT_EQ(progress.FirstNeeded(Index(15), Index(22), 1100, false), Index(21));
}

TEST(BackupProgressTest, KeepsTheLogWhenANewLeaderReportsOlderProgress) {
  BackupProgress progress({{}, Index(10)}, /*held_bytes_max=*/1000);
  progress.SetShipped("series", Index(10), /*has_copy=*/true);
  const peer::v1::BackupNote older = progress.ToNote({});
  progress.SetShipped("series", Index(20), /*has_copy=*/true);
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(20), 100, false), Index(20));
  progress.TakeNote(older, {});
  EXPECT_EQ(progress.FirstNeeded(Index(20), Index(30), 200, false), Index(20));
  EXPECT_EQ(progress.FirstNeeded(Index(20), Index(40), 1101, false), Index());
}

TEST(BackupProgressTest, KeepsOnlyALittleWhileTheDiskIsLow) {
  BackupProgress progress({{}, Index(10)}, /*held_bytes_max=*/1 << 30);
  progress.SetShipped("series", Index(10), /*has_copy=*/true);
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(10), 0, true), Index(10));
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(20), 1 << 20, true), Index(10));
  EXPECT_EQ(progress.FirstNeeded(Index(1), Index(30), 100 << 20, true), Index());
}

}  // namespace
}  // namespace raftkv::server
