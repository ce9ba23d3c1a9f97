// Tests the threads that a member's jobs run on, and the replies that they wait for.

#include "server/node/thread_executor.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

#include "server/eventually.h"
#include "server/view/reply.h"

namespace raftkv::server {
namespace {

class ThreadExecutorTest : public testing::Test {
 protected:
  // A lost notification makes a test exceed its time limit, because this wait is far longer.
  static constexpr std::chrono::hours kEndlessWait{24};

  WorkerPool background_{1, "background"};
  WorkerPool readers_{1, "reader"};
  ThreadExecutor executor_{&background_, &readers_};
};

TEST_F(ThreadExecutorTest, ALaneRunsItsWorkInOrderAndStopWaitsForIt) {
  std::vector<int> order;
  std::atomic<bool> is_all_posted{false};
  const auto lane = executor_.NewLane("lane");
  lane->Post([&] { EXPECT_TRUE(Eventually([&] { return is_all_posted.load(); })); });
  for (int i = 0; i < 3; ++i) lane->Post([&order, i] { order.push_back(i); });
  is_all_posted = true;
  lane->Stop();
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2}));
}

TEST_F(ThreadExecutorTest, BlockedWorkHoldsUpNeitherOtherLanesNorSmallWork) {
  std::atomic<int> arrived{0};
  const auto meet = [&] {
    ++arrived;
    EXPECT_TRUE(Eventually([&] { return arrived == 4; }));
  };
  const auto one = executor_.NewLane("one");
  const auto other = executor_.NewLane("other");
  one->Post(meet);
  other->Post(meet);
  executor_.RunInBackground(meet);
  executor_.RunSoon(meet);
  background_.Stop();
  readers_.Stop();
  EXPECT_EQ(arrived.load(), 4);
}

TEST_F(ThreadExecutorTest, AStepIsRepeatedAfterEachPause) {
  std::atomic<int> steps{0};
  const auto lane = executor_.NewLane("lane");
  lane->Repeat(std::chrono::milliseconds(1), [&] { ++steps; }, /*is_urgent=*/nullptr);
  EXPECT_TRUE(Eventually([&] { return steps >= 3; }));
}

TEST_F(ThreadExecutorTest, OnlyUrgencyOrAStopEndsAPauseEarly) {
  std::atomic<int> steps{0};
  std::atomic<int> looks{0};
  std::atomic<bool> has_news{false};
  auto lane = executor_.NewLane("lane");
  const auto is_urgent = [&] {
    const bool had_news = has_news.exchange(false);
    ++looks;
    return had_news;
  };
  lane->Repeat(kEndlessWait, [&] { ++steps; }, is_urgent);
  ASSERT_TRUE(Eventually([&] { return looks >= 1; }));
  EXPECT_EQ(steps.load(), 1) << "the first step does not wait";
  executor_.Notify();
  ASSERT_TRUE(Eventually([&] { return looks >= 2; }));
  EXPECT_EQ(steps.load(), 1) << "that notification was for another waiter";
  has_news = true;
  executor_.Notify();
  ASSERT_TRUE(Eventually([&] { return steps >= 2; }));
  lane.reset();
  EXPECT_EQ(steps.load(), 2);
}

TEST_F(ThreadExecutorTest, AWaitChecksItsConditionEvenIfItHasNoTime) {
  EXPECT_TRUE(executor_.WaitUntil([] { return true; }, {}));
  EXPECT_FALSE(executor_.WaitUntil([] { return false; }, {}));
}

TEST_F(ThreadExecutorTest, ANotificationDuringTheCheckIsNotLost) {
  int looks = 0;
  const auto is_done = [&] {
    if (++looks == 1) executor_.Notify();
    return looks > 1;
  };
  EXPECT_TRUE(executor_.WaitUntil(is_done, kEndlessWait));
}

TEST_F(ThreadExecutorTest, AReplyWakesEveryWaiter) {
  const Reply<int> reply(&executor_);
  std::atomic<int> looks{0};
  const auto has_arrived = [&] {
    const bool has_result = reply.Wait({}).has_value();
    ++looks;
    return has_result;
  };
  const auto await = [&] { EXPECT_TRUE(executor_.WaitUntil(has_arrived, kEndlessWait)); };
  const std::jthread one(await);
  const std::jthread other(await);
  const std::jthread sender([&looks, reply] {
    EXPECT_TRUE(Eventually([&] { return looks >= 2; }));
    reply(7);
  });
  EXPECT_EQ(reply.Wait(kEndlessWait), 7);
}

TEST_F(ThreadExecutorTest, AReplyKeepsAResultThatComesAfterATimeout) {
  const Reply<int> reply(&executor_);
  const std::function<void(int)> callback = reply;
  EXPECT_FALSE(reply.Wait({}).has_value());
  callback(7);
  EXPECT_EQ(reply.Wait({}), 7);
  EXPECT_EQ(reply.Wait({}), 7) << "waiting does not use it up";
}

}  // namespace
}  // namespace raftkv::server
