// How stamps of the cluster's clock become times of day.
#include "store/records/calendar.h"

#include <gtest/gtest.h>

#include "store/records/times.h"

namespace raftkv::store {
namespace {

class CalendarTest : public testing::Test {
 protected:
  static constexpr int64_t kStartMs = 1'800'000'000'000;
  static constexpr int64_t kMinuteMs = 60'000;
  static constexpr int64_t kHourMs = 60 * kMinuteMs;

  // The cluster makes one revision a minute, and its log index is twice the revision.
  static int64_t StampOf(int64_t revision) { return kStartMs + revision * kMinuteMs; }

  void NoteAfter(int64_t revision, int64_t offset_ms) {
    calendar_.Add({offset_ms, revision, Index(2 * revision)}, StampOf(revision), revision);
  }

  int64_t OffsetOf(int64_t revision) const {
    return calendar_.TimeOfRevision(revision, StampOf(revision)) - StampOf(revision);
  }

  Calendar calendar_;
};

TEST_F(CalendarTest, DowntimeMovesOnlyWhatComesAfterIt) {
  EXPECT_TRUE(calendar_.empty());
  NoteAfter(1, 0);
  NoteAfter(10, 5 * kHourMs);
  EXPECT_EQ(OffsetOf(10), 0);
  EXPECT_EQ(OffsetOf(11), 5 * kHourMs);
  EXPECT_EQ(calendar_.TimeOfEntry(Index(20), kStartMs), kStartMs);
  EXPECT_EQ(calendar_.TimeOfEntry(Index(21), kStartMs), kStartMs + 5 * kHourMs);
  EXPECT_FALSE(calendar_.IsCorrected(10));
  EXPECT_FALSE(calendar_.IsCorrected(11));
  EXPECT_EQ(calendar_.offset_ms(), 5 * kHourMs);
  EXPECT_EQ(calendar_.RevisionSeenBy(kStartMs), 0);
  EXPECT_EQ(calendar_.RevisionSeenBy(StampOf(10) + 5 * kHourMs - 1), 1);
  EXPECT_EQ(calendar_.RevisionSeenBy(StampOf(10) + 5 * kHourMs), 10);
}

TEST_F(CalendarTest, AClockThatWasAheadIsCorrected) {
  NoteAfter(1, 0);
  NoteAfter(10, 3 * kHourMs);
  NoteAfter(20, 0);
  for (const int64_t revision : {10, 11, 20, 21}) {
    EXPECT_EQ(OffsetOf(revision), 0) << revision;
    EXPECT_EQ(calendar_.IsCorrected(revision), revision == 11 || revision == 20) << revision;
  }
}

TEST_F(CalendarTest, AClockThatWasBehindIsCorrected) {
  NoteAfter(1, 0);
  NoteAfter(10, -3 * kHourMs);
  EXPECT_EQ(OffsetOf(10), OffsetOf(11)) << "times must not go back meanwhile";
  NoteAfter(20, 0);
  for (const int64_t revision : {10, 11, 20, 21}) {
    EXPECT_EQ(OffsetOf(revision), 0) << revision;
    EXPECT_EQ(calendar_.IsCorrected(revision), revision == 11 || revision == 20) << revision;
  }
}

TEST_F(CalendarTest, AFirstClockThatWasAheadIsCorrected) {
  NoteAfter(1, 0);
  NoteAfter(10, -3 * kHourMs);
  NoteAfter(5000, -2 * kHourMs);  // days later, after an hour of downtime
  EXPECT_EQ(OffsetOf(10), -3 * kHourMs);
  EXPECT_TRUE(calendar_.IsCorrected(10));
  EXPECT_EQ(OffsetOf(11), -3 * kHourMs);
  EXPECT_FALSE(calendar_.IsCorrected(11));
}

TEST_F(CalendarTest, TimesNeverGoBackWhateverTheClocksDid) {
  const int64_t offsets[] = {-kHourMs, 0, 1000, kHourMs};
  for (int choice = 0; choice < 4 * 4 * 4 * 4; ++choice) {
    calendar_ = {};
    for (int i = 0; i < 4; ++i) NoteAfter(i + 1, offsets[(choice >> (2 * i)) & 3]);
    for (int64_t revision = 1; revision < 5; ++revision) {
      ASSERT_LE(OffsetOf(revision), OffsetOf(revision + 1)) << choice;
    }
    ASSERT_EQ(OffsetOf(5), calendar_.offset_ms()) << choice;
  }
}

TEST_F(CalendarTest, ItStopsGrowingAndKeepsTheLargeSteps) {
  const auto true_offset = [](int64_t after) { return after * 10 + after / 50 * kHourMs; };
  for (int64_t after = 1; after <= 260; ++after) NoteAfter(after, true_offset(after));
  EXPECT_LE(calendar_.Encode().size(), 200u * 20) << "200 periods of at most 20 bytes";
  for (int64_t after = 1; after <= 260; ++after) {
    ASSERT_NEAR(OffsetOf(after + 1), true_offset(after), 500) << after;
  }
  EXPECT_EQ(calendar_.first_clock_ms(), static_cast<uint64_t>(StampOf(1)));
  EXPECT_EQ(calendar_.offset_ms(), true_offset(260));
  EXPECT_EQ(Calendar::Decode(calendar_.Encode()), calendar_);
  EXPECT_FALSE(Calendar::Decode(calendar_.Encode() + calendar_.Encode()).has_value());
}

TEST_F(CalendarTest, ItIsDecodedAsItWasAndDamageIsNoticed) {
  EXPECT_EQ(Calendar::Decode(""), Calendar());
  NoteAfter(1, 0);
  const size_t one_period = calendar_.Encode().size();
  NoteAfter(10, -kHourMs);
  const std::string bytes = calendar_.Encode();
  EXPECT_EQ(Calendar::Decode(bytes), calendar_);
  for (size_t size = one_period + 1; size < bytes.size(); ++size) {
    EXPECT_FALSE(Calendar::Decode(bytes.substr(0, size)).has_value()) << size;
  }
  std::string record = EncodeCalendarRecord(calendar_);
  EXPECT_EQ(DecodeCalendarRecord(record).value(), calendar_);
  record.back() ^= 1;
  EXPECT_EQ(DecodeCalendarRecord(record).status().code(), Code::kCorruption);
}

TEST(ClockNoteCodec, TakesOnlyOffsetsThatCanBeAdded) {
  const ClockNote note{-1234, 56, Index(78)};
  EXPECT_EQ(DecodeClockNote(EncodeClockNote(note)), note);
  EXPECT_FALSE(DecodeClockNote("").has_value());
  EXPECT_FALSE(DecodeClockNote(EncodeClockNote({INT64_MAX, 1, Index(1)})).has_value());
  EXPECT_FALSE(DecodeClockNote(EncodeClockNote({INT64_MIN, 1, Index(1)})).has_value());
}

}  // namespace
}  // namespace raftkv::store
