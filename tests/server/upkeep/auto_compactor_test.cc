// Which revisions the leader compacts by itself, and when. Time is driven by hand.

#include "server/upkeep/auto_compactor.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "server/upkeep/fake_member.h"

namespace raftkv::server {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

class AutoCompactorTest : public testing::Test {
 protected:
  void Keep(const AutoCompaction& keep) {
    local_.on_propose = [this](store::CommandType type, const std::string& body,
                               const LocalMember::Done& done) {
      if (type == store::CommandType::kLeaseCheckpoint) {
        local_.applied_ms = local_.replica.clock.Read(now_);
        ++clock_saves_;
        return done(Status::Ok());
      }
      ASSERT_EQ(type, store::CommandType::kCompact);
      etcdserverpb::CompactionRequest request;
      ASSERT_TRUE(request.ParseFromString(body));
      compacted_.push_back(static_cast<uint64_t>(request.revision()));
      done(answer_);
    };
    compactor_ = std::make_unique<AutoCompactor>(keep, &local_, &executor_);
  }

  // One revision a minute.
  void Run(minutes time) {
    for (; time > minutes(0); time -= minutes(1)) {
      compactor_->Step(now_);
      now_ += minutes(1);
      ++local_.applied_revision;
    }
  }

  // Starts again, as a node does whose only revisions were made at kStampMs.
  void Restart(const AutoCompaction& keep) {
    now_ += hours(1000);
    local_.applied_ms = std::max(local_.applied_ms, kStampMs);
    local_.replica.clock = {};
    local_.replica.clock.Observe(local_.applied_ms, now_);
    local_.on_made_by = [](uint64_t clock_ms) { return int64_t{clock_ms >= kStampMs ? 2 : 0}; };
    Keep(keep);
  }
  void Idle(minutes time) {
    for (const auto end = now_ + time; now_ < end; now_ += std::chrono::seconds(1))
      compactor_->Step(now_);
  }

  static constexpr uint64_t kStampMs = 1'800'000'000'000;

  FakeMember local_;
  FakeExecutor executor_;
  int clock_saves_ = 0;
  Status answer_;
  std::vector<uint64_t> compacted_;
  AutoCompactor::Clock::time_point now_{hours(1000)};
  std::unique_ptr<AutoCompactor> compactor_;
};

TEST_F(AutoCompactorTest, KeepsAllUnlessItIsTold) {
  Keep({});
  Run(hours(100));
  EXPECT_TRUE(compacted_.empty());
}

TEST_F(AutoCompactorTest, KeepsADayAndCompactsEachHour) {
  Keep({.period_ms = 24 * 3'600'000});
  Run(hours(24));
  EXPECT_TRUE(compacted_.empty()) << "nothing is a day old yet";
  Run(hours(3));
  ASSERT_EQ(compacted_.size(), 3u);
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 62, 122}));
}

TEST_F(AutoCompactorTest, CompactsMoreOftenWhereLessThanAnHourIsKept) {
  Keep({.period_ms = 10 * 60'000});
  Run(minutes(31));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 12, 22}));
}

TEST_F(AutoCompactorTest, KeepsANumberOfRevisions) {
  Keep({.revisions = 7});
  Run(minutes(16));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{5, 10}));
}

TEST_F(AutoCompactorTest, OnlyTheLeaderCompactsAndANewOneAtOnce) {
  local_.leading_term = Term();
  Keep({.period_ms = 10 * 60'000});
  Run(minutes(35));
  EXPECT_TRUE(compacted_.empty());
  local_.leading_term = Term(6);
  Run(minutes(1));
  EXPECT_EQ(compacted_, std::vector<uint64_t>{27}) << "it has seen how old the revisions are";
}

TEST_F(AutoCompactorTest, TriesAgainSoonAfterAFailure) {
  Keep({.period_ms = 10 * 60'000});
  answer_ = Status(Code::kUnavailable, "no leader");
  Run(minutes(12));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 3}));
  // What somebody else has compacted is as good as done.
  answer_ = Status(Code::kOutOfRange, "compacted");
  Run(minutes(9));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 3, 4}));
}

TEST_F(AutoCompactorTest, CompactsNothingWhereNothingWasWritten) {
  Keep({.period_ms = 10 * 60'000});
  Run(minutes(11));
  compacted_.clear();
  const uint64_t last = local_.applied_revision;
  for (int i = 0; i < 100; ++i) {
    local_.applied_revision = last;
    Run(minutes(1));
  }
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{last - 1, last}));
}

TEST_F(AutoCompactorTest, ProposesNothingWhileTheClusterIsReadOnly) {
  Keep({.period_ms = 10 * 60'000});
  local_.is_corrupt = true;
  Run(minutes(35));
  EXPECT_TRUE(compacted_.empty());
  local_.is_corrupt = false;
  Run(minutes(1));
  EXPECT_EQ(compacted_, std::vector<uint64_t>{27}) << "it does not wait for the next interval";
}

TEST_F(AutoCompactorTest, ShortIdleRunsAddUpButStopsDoNotCount) {
  int runs = 0;
  for (; compacted_.empty() && runs < 100; ++runs) {
    Restart({.period_ms = 3'600'000});
    Idle(minutes(2));
  }
  EXPECT_EQ(compacted_, std::vector<uint64_t>{2});
  EXPECT_GT(runs, 30);
  EXPECT_LE(runs, 42);
}

TEST_F(AutoCompactorTest, ALongRunSavesItsClockSeldom) {
  Restart({.period_ms = 24 * 3'600'000});
  Idle(hours(1));
  clock_saves_ = 0;
  Idle(hours(2));
  EXPECT_EQ(clock_saves_, 20);
}

TEST_F(AutoCompactorTest, ANumberOfRevisionsIsKeptAsSoonAsTheLogIsReplayed) {
  local_.applied_term = Term(4);
  Keep({.revisions = 7});
  Idle(minutes(1));
  local_.applied_revision = 100;
  local_.applied_term = local_.leading_term;
  Idle(minutes(1));
  EXPECT_EQ(compacted_, std::vector<uint64_t>{93});
}

TEST_F(AutoCompactorTest, WhatItHasSeenOutranksStampsThatAreTooOld) {
  Restart({.period_ms = 10 * 60'000});
  Run(minutes(5));
  local_.on_made_by = [this](uint64_t) { return static_cast<int64_t>(local_.applied_revision); };
  Run(minutes(16));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 12}));
}

TEST_F(AutoCompactorTest, ItCompactsByWhatItHasSeenIfTheTimesAreDamaged) {
  Restart({.period_ms = 10 * 60'000});
  local_.on_made_by = [](uint64_t) { return Status(Code::kCorruption, "damaged"); };
  Run(minutes(21));
  EXPECT_EQ(compacted_, (std::vector<uint64_t>{2, 12}));
}

}  // namespace
}  // namespace raftkv::server
