#include "common/progress/work_judge.h"

#include <gtest/gtest.h>

namespace raftkv {
namespace {

using namespace std::chrono_literals;

// All threads sleep at first, and the two writers are within an operation.
class WorkJudgeTest : public testing::Test {
 protected:
  using enum ThreadSample::State;

  WorkJudgeTest() {
    log_.steps[static_cast<size_t>(WorkKind::kLog)] = 1;
    apply_.steps[static_cast<size_t>(WorkKind::kApply)] = 1;
    flush_.worker = Worker::kFlush;
    merge_.worker = Worker::kMerge;
    judge_.Judge(threads_, 100ms);
  }

  // `moving` finishes some I/O in each tick.
  std::chrono::milliseconds BlockedAfter(std::chrono::milliseconds time, WorkKind kind,
                                         ThreadSample* moving = nullptr) {
    WorkDelays delays;
    for (; time > 0ms; time -= 100ms) {
      if (moving != nullptr) moving->io_steps += 2;
      delays = judge_.Judge(threads_, 100ms);
    }
    return delays.blocked_in(kind);
  }

  WorkJudge judge_;
  ThreadSamples threads_;
  ThreadSample& log_ = threads_[1];
  ThreadSample& apply_ = threads_[2];
  ThreadSample& flush_ = threads_[3];
  ThreadSample& merge_ = threads_[4];
};

TEST_F(WorkJudgeTest, ALogBehindABusyApplyThreadIsBlockedOnlyInItsOwnIo) {
  apply_.state = kRunning;
  EXPECT_EQ(BlockedAfter(20s, WorkKind::kLog), 0s);
  ++log_.io_steps;
  EXPECT_EQ(BlockedAfter(300ms, WorkKind::kLog), 300ms);
}

TEST_F(WorkJudgeTest, AWaitForAFlushCountsOnlyWhileThatStandsStill) {
  apply_.waits_for = Worker::kFlush;
  flush_.state = merge_.state = kRunning;
  EXPECT_EQ(BlockedAfter(20s, WorkKind::kApply), 0s);
  flush_.state = kSleeping;
  ++flush_.io_steps;
  EXPECT_EQ(BlockedAfter(20s, WorkKind::kApply, &flush_), 0s);
  apply_.state = kRunning;  // it polls
  EXPECT_EQ(BlockedAfter(500ms, WorkKind::kApply, &log_), 500ms);
}

TEST_F(WorkJudgeTest, ADeadlockCountsInFullButAShortWaitForALockDoesNot) {
  log_.state = merge_.state = kRunning;
  EXPECT_EQ(BlockedAfter(500ms, WorkKind::kApply, &log_), 0s);
  EXPECT_EQ(BlockedAfter(1s, WorkKind::kApply, &log_), 1500ms);
}

TEST_F(WorkJudgeTest, TheReadsOfAMergeDoNotCount) {
  merge_.steps[static_cast<size_t>(WorkKind::kRead)] = merge_.io_steps = 1;
  EXPECT_EQ(BlockedAfter(5s, WorkKind::kRead), 0s);
}

}  // namespace
}  // namespace raftkv
