#include "common/worker_pool.h"

#include <gtest/gtest.h>

#include <unistd.h>
#include <algorithm>
#include <atomic>
#include <future>
#include <latch>

namespace raftkv {
namespace {

TEST(WorkerPool, StartsThreadsAsWorkComesUpToItsLimit) {
  std::latch running(3);
  std::latch may_end(1);
  WorkerPool pool(3, "test");
  EXPECT_EQ(pool.threads(), 0u);
  for (int i = 0; i < 3; ++i) {
    pool.Post([&] {
      running.count_down();
      may_end.wait();
    });
  }
  running.wait();
  std::atomic<bool> has_run{false};
  pool.Post([&] { has_run = true; });
  EXPECT_EQ(pool.threads(), 3u);
  EXPECT_EQ(pool.queue_depth(), 1u);
  may_end.count_down();
  pool.Stop();
  EXPECT_TRUE(has_run);
}

TEST(WorkerPool, LosesNoWorkThatComesWhileAThreadEnds) {
  WorkerPool pool(1, "test", std::chrono::milliseconds(0));
  for (int i = 0; i < 300; ++i) {
    const auto done = std::make_shared<std::promise<void>>();
    const std::future<void> result = done->get_future();
    pool.Post([done] { done->set_value(); });
    ASSERT_EQ(result.wait_for(std::chrono::minutes(1)), std::future_status::ready);
    while (i % 10 == 0 && pool.threads() > 0) std::this_thread::yield();
  }
}

TEST(WorkerPool, OnlyThreadsForLongWorkHaveALowerPriority) {
  const auto niceness_of = [](const char* name) {
    int niceness = 0;
    WorkerPool(1, name).Post([&] { niceness = nice(0); });
    return niceness;
  };
  const int usual = nice(0);
  EXPECT_EQ(niceness_of("merge"), std::min(usual + 5, 19));
  EXPECT_EQ(niceness_of("merge-planner"), usual);
  EXPECT_EQ(niceness_of("reader"), usual);
}

}  // namespace
}  // namespace raftkv
