#include "server/api/read_lanes.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <latch>
#include <memory>

namespace raftkv::server {
namespace {

class ReadLanesTest : public testing::Test {
 protected:
  // Starts a read of `keys` keys of `bytes` each. The result is how many keys it has scanned in all.
  std::future<size_t> Start(size_t keys, size_t bytes = 1) {
    const auto scanned = std::make_shared<size_t>(0);
    const auto result = std::make_shared<std::promise<size_t>>();
    const auto read = [=](const store::MayGoOn& may_go_on) {
      for (size_t key = 1; key <= keys; ++key) {
        ++*scanned;
        if (!may_go_on({key, key * bytes})) return;
      }
    };
    lanes_.Run({read, [=] { result->set_value(*scanned); }, &client_left_});
    return result->get_future();
  }

  void BlockLargeLane() {
    large_.Post([this] { unblocked_.wait(); });
  }

  std::atomic<bool> client_left_{false};
  std::latch unblocked_{1};
  WorkerPool large_{1, "large"};
  WorkerPool small_{1, "small"};
  ReadLanes lanes_{&small_, &large_};
};

TEST_F(ReadLanesTest, ASmallReadOvertakesLargeOnes) {
  BlockLargeLane();
  std::future<size_t> many_keys = Start(100'000);
  std::future<size_t> large_values = Start(10, ReadLanes::kSmallBytesMax);
  EXPECT_EQ(Start(10).get(), 10);
  EXPECT_EQ(many_keys.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  EXPECT_EQ(large_values.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  unblocked_.count_down();
  EXPECT_EQ(many_keys.get(), ReadLanes::kSmallKeysMax + 1 + 100'000);
  EXPECT_EQ(large_values.get(), 2 + 10);
}

TEST_F(ReadLanesTest, AWaitingReadEndsAtItsFirstKeyIfItsClientHasLeft) {
  BlockLargeLane();
  std::future<size_t> large = Start(100'000);
  EXPECT_EQ(Start(1).get(), 1);  // so the large read has moved to its lane
  client_left_ = true;
  unblocked_.count_down();
  EXPECT_EQ(large.get(), ReadLanes::kSmallKeysMax + 1 + 1);
  EXPECT_EQ(Start(100).get(), 1);
}

}  // namespace
}  // namespace raftkv::server
