#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "bench/mix/ledger.h"
#include "bench/mix/meter.h"

namespace raftkv::bench::mix {
namespace {

Clock::time_point AtSecond(double seconds) { return Clock::time_point() + Seconds(seconds); }

// The life of one pod.
constexpr Version kLoaded{7, 10, 100};
constexpr Version kUpdated{7, 11, 101};
constexpr Version kDeleted{7, 12, kNoValue};

class LedgerTest : public testing::Test {
 protected:
  LedgerTest() { ledger_.Loaded(kPods, kLoaded); }

  void Write(const Event& event, Resource resource = kPods) {
    ledger_.Acknowledged(resource, event.current);
    ledger_.Watched(resource, event, {});
  }
  void List(int64_t revision, const std::vector<Version>& versions) {
    Digest digest{.revision = revision};
    for (const Version& version : versions) digest.Add(version);
    ledger_.Saw(kPods, digest, "n1");
  }
  void WriteTwoWithLease() {
    for (const uint32_t number : {0, 1}) {
      ledger_.MayExpire(number, AtSecond(60));
      Write({{number, 11 + number, 200}, {}}, kEvents);
    }
  }
  void Expire(uint32_t number, double second) {
    ledger_.Watched(kEvents, {{number, 13, kNoValue}, {number, 11 + number, 200}},
                    AtSecond(second));
  }
  void ExpectProblems(int64_t revision, const std::vector<std::string>& parts) {
    ledger_.Finish(revision);
    ASSERT_EQ(ledger_.problems().size(), parts.size())
        << testing::PrintToString(ledger_.problems());
    for (size_t i = 0; i < parts.size(); ++i) {
      EXPECT_THAT(ledger_.problems()[i], testing::HasSubstr(parts[i]));
    }
  }

  Ledger ledger_;
};

TEST_F(LedgerTest, AcceptsResponsesEventsAndListsInAnyOrder) {
  List(11, {kUpdated});
  Write({{0, 13, 300}, {}}, kNodes);
  Write({kUpdated, kLoaded});
  ledger_.Read(kPods, kUpdated, kUpdated);
  ledger_.Watched(kPods, {kDeleted, kUpdated}, {});
  ledger_.Acknowledged(kPods, kDeleted);
  List(10, {kLoaded});
  List(13, {});
  ExpectProblems(13, {});
}

TEST_F(LedgerTest, FindsALostWriteWhoseRevisionWasUsedAgain) {
  ledger_.Acknowledged(kPods, kUpdated);
  Write({{8, 11, 102}, {}});
  ExpectProblems(11, {"object 7, revision 11: the write was acknowledged, but has no event"});
}

TEST_F(LedgerTest, FindsAGapEvenWithoutAnAcknowledgement) {
  ledger_.OutcomeUnknown(kPods, 7, kUpdated.stamp);
  Write({kDeleted, kUpdated});
  ExpectProblems(12, {"prev_kv", "no watch got an event of revision 11"});
}

TEST_F(LedgerTest, FindsARepeatedEvent) {
  Write({kUpdated, kLoaded});
  ledger_.Watched(kPods, {kUpdated, kLoaded}, {});
  ExpectProblems(11, {"repeated"});
}

TEST_F(LedgerTest, FindsReorderedEvents) {
  Write({{8, 12, 102}, {}});
  ledger_.Watched(kPods, {kUpdated, kLoaded}, {});
  ExpectProblems(12, {"out of order", "revision 11"});
}

TEST_F(LedgerTest, FindsAWrongAndAMissingPreviousVersion) {
  Write({kUpdated, {7, 10, kDamagedValue}});
  Write({kDeleted, {}});
  ExpectProblems(12, {"11: prev_kv", "12: prev_kv"});
}

TEST_F(LedgerTest, FindsADeleteThatNobodyAskedFor) {
  ledger_.Watched(kPods, {{7, 11, kNoValue}, kLoaded}, {});
  ExpectProblems(11, {"matches no write"});
}

TEST_F(LedgerTest, LetsAFailedAttemptTakeEffectOnceOrNever) {
  ledger_.OutcomeUnknown(kPods, 8, 102);
  ledger_.OutcomeUnknown(kPods, 7, kUpdated.stamp);
  ledger_.Watched(kPods, {kUpdated, kLoaded}, {});
  ledger_.Watched(kPods, {{7, 12, kUpdated.stamp}, kUpdated}, {});
  ExpectProblems(12, {"revision 12: the event matches no write"});
}

TEST_F(LedgerTest, FindsAStaleRead) {
  ledger_.Read(kPods, kUpdated, kLoaded);
  ExpectProblems(10, {"another version, of revision 10"});
}

TEST_F(LedgerTest, FindsAMemberWithAMissingOldDamagedOrExtraObject) {
  Write({kUpdated, kLoaded});
  List(11, {});
  List(11, {kLoaded});
  List(11, {{7, 11, kDamagedValue}});
  List(11, {kUpdated, {8, 9, 99}});
  ExpectProblems(11, {"(0 objects, expected 1)", "n1 differs", "n1 differs", "(2 objects"});
}

TEST_F(LedgerTest, FindsAGapBetweenAListAndItsWatch) {
  Write({kUpdated, kLoaded});
  Write({kDeleted, kUpdated});
  Digest digest;
  digest.Add(kLoaded);
  digest.Apply({kDeleted, kUpdated});
  ledger_.Saw(kPods, digest, "the new watch");
  ExpectProblems(12, {"the new watch differs"});
}

TEST_F(LedgerTest, LetsEachObjectOfALeaseExpireOnce) {
  WriteTwoWithLease();
  for (const uint32_t number : {0, 1, 0}) Expire(number, 60);
  EXPECT_EQ(ledger_.expired(), 2U);
  ExpectProblems(13, {"object 0, revision 13: the event is repeated"});
}

TEST_F(LedgerTest, FindsAnEarlyExpiry) {
  WriteTwoWithLease();
  Expire(0, 59);
  ExpectProblems(13, {"before its lease ran out"});
}

TEST(MixObjectsTest, RecognizesKeysAndIntactValues) {
  const Objects objects({{{1000, 100}}}, std::string(1000, 'x'));
  EXPECT_EQ(Objects::NumberOf(objects.Key(kPods, 12345)), 12345U);
  std::string value;
  objects.MakeValue(kPods, 42, &value);
  EXPECT_EQ(objects.StampOf(kPods, value), 42U);
  value.pop_back();
  EXPECT_EQ(objects.StampOf(kPods, value), kDamagedValue);
  EXPECT_EQ(objects.StampOf(kPods, value + 'y'), kDamagedValue);
}

TEST(MixMeterTest, AStallNeedsAWaitingWriteAndEndsWithAnyResponse) {
  Meter meter;
  meter.WriteDue(AtSecond(100));
  meter.WriteDue(AtSecond(101));
  meter.WriteDone(AtSecond(101), AtSecond(102));
  meter.WriteDone(AtSecond(100), AtSecond(105));
  const Figures figures = meter.Take(Meter::kPhase);
  EXPECT_EQ(figures.stalls.microseconds.max(), 3'000'000U);
  EXPECT_EQ(figures.stalls.longest_began, AtSecond(102));
  EXPECT_EQ(figures.writes.microseconds.max(), 5'000'000U);
  EXPECT_EQ(meter.Take(Meter::kPhase).writes.microseconds.count(), 0U);
  EXPECT_EQ(meter.Take(Meter::kDay).writes.microseconds.count(), 2U);
}

}  // namespace
}  // namespace raftkv::bench::mix
