#include "common/progress/work_meter.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

namespace raftkv {
namespace {

using namespace std::chrono_literals;

TEST(WorkMeterTest, AThreadThatRunsGetsOldButIsNotBlocked) {
  WorkSampler sampler;
  const MeteredWork work(WorkKind::kApply);
  EXPECT_EQ(sampler.Sample(1s).oldest, 0s);
  EXPECT_EQ(sampler.Sample(1s).blocked_in(WorkKind::kApply), 0s);
  EXPECT_EQ(sampler.Sample(1s).oldest, 2s);
  MeteredWork::NoteProgress(WorkKind::kApply);
  EXPECT_EQ(sampler.Sample(1s).oldest, 0s);
}

TEST(WorkMeterTest, AThreadThatWaitsIsSeenBeforeItsOperationEnds) {
  std::promise<void> disk;
  std::thread reader([answer = disk.get_future()] {
    const MeteredWork work(WorkKind::kRead);
    answer.wait();
  });
  WorkSampler sampler;
  while (sampler.Sample(1s).blocked_in(WorkKind::kRead) < 3s) std::this_thread::yield();
  EXPECT_EQ(sampler.Sample(1s).blocked_in(WorkKind::kLog), 0s);
  disk.set_value();
  reader.join();
  EXPECT_EQ(sampler.Sample(1s).oldest, 0s);
}

}  // namespace
}  // namespace raftkv
