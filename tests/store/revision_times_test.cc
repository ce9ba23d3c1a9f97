// When revisions were made, and which one was current at a time.
#include "store/tables/revision_times.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/records/times.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

// Times and stamps are given in milliseconds after kBaseMs.
class RevisionTimesTest : public testing::Test {
 protected:
  static constexpr int64_t kBaseMs = 1'800'000'000'000;

  void NoteClock(int64_t stamp, int64_t offset_ms) {
    etcdserverpb::Member leader;
    leader.set_id(1);
    leader.set_clock_note(
        EncodeClockNote({offset_ms, node_.store().revision(), Index(node_.last_index())}));
    node_.Apply(CommandType::kMemberAttributes, leader, {}, kBaseMs + stamp);
  }

  void PutAt(std::initializer_list<int64_t> stamps, size_t batch = 0) {
    for (const int64_t stamp : stamps) {
      node_.Append(CommandType::kPut, PutOf("k", "v"), {}, kBaseMs + stamp);
    }
    node_.ApplyPending(batch);
  }

  StatusOr<RevisionAtTime> At(int64_t time) {
    return node_.store().ReadTimes().value()->At(kBaseMs + time);
  }

  std::optional<int64_t> TimeOf(int64_t revision) {
    const int64_t time_ms = node_.store().ReadTimes().value()->TimeOf(revision).value();
    return time_ms == 0 ? std::nullopt : std::optional(time_ms - kBaseMs);
  }

  void ExpectRefused(int64_t time, const std::string& why) {
    const Status status = At(time).status();
    EXPECT_EQ(status.code(), Code::kOutOfRange) << time;
    EXPECT_THAT(status.message(), testing::HasSubstr(why));
  }

  TestNode node_;
};

TEST_F(RevisionTimesTest, StampsDateRevisionsWhateverTheWallClocksSay) {
  const auto made_by = [this](int64_t stamp) {
    return node_.store().ReadTimes().value()->MadeBy(kBaseMs + stamp).value();
  };
  node_.Put("without", "a stamp");
  node_.Put("without", "a stamp");
  EXPECT_EQ(made_by(1000), 0);
  NoteClock(50, 0);
  PutAt({100, 200, 200});
  NoteClock(250, 1'000'000'000);
  PutAt({300});
  const std::pair<int64_t, int64_t> cases[] = {{49, 0},  {50, 3},  {99, 3},  {100, 4},
                                               {199, 4}, {200, 6}, {299, 6}, {300, 7}};
  for (const auto& [stamp, revision] : cases) EXPECT_EQ(made_by(stamp), revision) << stamp;
}

TEST_F(RevisionTimesTest, AtBetweenAndBeforeChanges) {
  NoteClock(0, 0);
  PutAt({100, 200, 200, 300});
  PutAt({300, 400}, /*batch=*/1);
  node_.Restart();
  const std::pair<int64_t, int64_t> cases[] = {{-5, 1},  {99, 1},  {100, 2}, {199, 2}, {200, 4},
                                               {299, 4}, {300, 6}, {400, 7}, {9999, 7}};
  for (const auto& [time, revision] : cases) {
    const RevisionAtTime found = At(time).value();
    EXPECT_EQ(found.revision, revision) << time;
    EXPECT_FALSE(found.is_estimate);
  }
  EXPECT_EQ(At(250)->time_ms, kBaseMs + 200);
  EXPECT_EQ(At(99)->time_ms, 0);
  EXPECT_EQ(TimeOf(3), 200);
  for (const int64_t none : {-1, 0, 1, 8}) EXPECT_EQ(TimeOf(none), std::nullopt) << none;
}

TEST_F(RevisionTimesTest, ThereAreNoneUntilALeaderNotesTheClock) {
  EXPECT_EQ(At(0).status().code(), Code::kUnavailable);
  PutAt({100});
  EXPECT_EQ(At(100).status().code(), Code::kUnavailable);
  EXPECT_EQ(TimeOf(2), std::nullopt);
  NoteClock(110, 7);
  EXPECT_EQ(TimeOf(2), 107);
}

TEST_F(RevisionTimesTest, DuringDowntimeTheLastRevisionBeforeItIsCurrent) {
  NoteClock(0, 0);
  PutAt({100});
  NoteClock(110, 60'000);
  PutAt({200});
  EXPECT_EQ(At(60'199).value().revision, 2);
  EXPECT_EQ(At(60'200).value().revision, 3);
}

TEST_F(RevisionTimesTest, ACorrectedTimeIsAnEstimate) {
  NoteClock(0, 60'000);
  PutAt({100});
  NoteClock(110, 0);
  PutAt({200});
  EXPECT_EQ(At(150).value().revision, 2);
  EXPECT_TRUE(At(150).value().is_estimate);
  EXPECT_FALSE(At(200).value().is_estimate);
}

TEST_F(RevisionTimesTest, RevisionsWithoutATimeAreNotGuessed) {
  NoteClock(0, 0);
  PutAt({100, 200, 300, 400});
  for (const int64_t revision : {3, 4}) node_.WriteRaw(TimesKey(revision), std::nullopt);
  EXPECT_EQ(TimeOf(3), std::nullopt);
  ExpectRefused(100, "have no time");
  ExpectRefused(399, "the next time that is known is 2027-01-15 08:00:00.400 UTC");
  EXPECT_EQ(At(99).value().revision, 1);
  EXPECT_EQ(At(400).value().revision, 5);
}

TEST_F(RevisionTimesTest, ARevisionWithoutATimeIsCurrentFromTheNextNoteOn) {
  node_.Put("k", "without a stamp");
  NoteClock(50, 0);
  PutAt({100});
  ExpectRefused(49, "have no time");
  EXPECT_EQ(At(50).value().revision, 2);
  EXPECT_EQ(At(50).value().time_ms, 0);
}

TEST_F(RevisionTimesTest, CompactionRemovesTimesAndItsProgressDoesNotShow) {
  NoteClock(0, 0);
  PutAt({100, 200, 300, 400, 400, 400, 500});
  EXPECT_EQ(node_.CountKind(kTimeKind), 1u + 5) << "the calendar, and one for each stamp";
  node_.Compact(6);
  for (const bool is_removed : {false, true}) {
    if (is_removed) node_.CompactAll(/*step=*/1);
    ExpectRefused(399, "compacted");
    EXPECT_EQ(At(400).value().revision, 7);
    EXPECT_EQ(TimeOf(5), std::nullopt);
    EXPECT_EQ(TimeOf(6), 400);
  }
  EXPECT_EQ(node_.CountKind(kTimeKind), 1u + 2);
  node_.Compact(8);
  node_.CompactAll();
  EXPECT_EQ(node_.CountKind(kTimeKind), 1u + 1);
  EXPECT_EQ(At(500).value().revision, 8);
}

TEST_F(RevisionTimesTest, DamageIsAnErrorAndNoWrongTime) {
  NoteClock(0, 0);
  PutAt({100});
  node_.Damage(TimesKey(2));
  EXPECT_EQ(At(100).status().code(), Code::kCorruption);
}

}  // namespace
}  // namespace raftkv::store
