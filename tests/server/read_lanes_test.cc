#include "server/api/read_lanes.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <latch>
#include <memory>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "server/eventually.h"

namespace raftkv::server {
namespace {

class ReadLanesTest : public testing::Test {
 protected:
  static inline const size_t kTryKeys = ScanLimits().try_keys + 1;
  static inline const size_t kSliceKeys = ScanLimits().slice_keys;
  static constexpr size_t kEndless = SIZE_MAX;

  struct Outcome {
    Status status;
    size_t keys = 0;  // scanned in all attempts
  };

  ~ReadLanesTest() override {
    lanes_.Stop();
    tries_.Stop();
  }

  // Starts a read of `keys` keys of `bytes` each.
  std::future<Outcome> Start(const ReadOrigin& origin, size_t keys, size_t bytes = 0,
                             std::shared_ptr<UnsentAnswer>* unsent = nullptr) {
    const auto scanned = std::make_shared<size_t>(0);
    const auto outcome = std::make_shared<std::promise<Outcome>>();
    const auto read = [=](const store::MayGoOn& may_go_on) {
      for (size_t key = 1; key <= keys; ++key) {
        ++*scanned;
        if (!may_go_on({key, key * bytes, key * bytes})) break;
      }
      return keys * bytes;
    };
    const auto done = [=](const Status& status, std::shared_ptr<UnsentAnswer> memory) {
      if (unsent != nullptr) *unsent = memory;
      memory.reset();
      outcome->set_value({status, *scanned});
    };
    lanes_.Run({.origin = origin, .read = read, .done = done});
    return outcome->get_future();
  }

  // Keeps the only turn until `unblocked_` is counted down.
  void BlockScans() {
    const auto read = [this](const store::MayGoOn&) {
      unblocked_.wait();
      return Status::Ok();
    };
    lanes_.Run({.holder = {1, 99}}, /*is_large=*/true, read, [](const Status&) {});
  }

  void AwaitScans(size_t count) {
    ASSERT_TRUE(Eventually([&] {
      const ScanStats stats = lanes_.stats();
      return stats.running + stats.paused + stats.waiting == count;
    }));
  }

  std::atomic<bool> client_left_{false};
  std::latch unblocked_{1};
  WorkerPool tries_{1, "tries"};
  ReadLanes lanes_{&tries_, {.connection_waiting_max = 100}};
};

TEST_F(ReadLanesTest, ASmallReadOvertakesLargeOnes) {
  BlockScans();
  std::future<Outcome> many_keys = Start({}, 100'000);
  std::future<Outcome> large_values = Start({}, 10, ReadLanes::kSmallBytesMax);
  EXPECT_EQ(Start({}, 10).get().keys, 10);
  EXPECT_EQ(lanes_.stats().paused, 2);
  unblocked_.count_down();
  EXPECT_EQ(many_keys.get().keys, kTryKeys + 100'000);
  EXPECT_EQ(large_values.get().keys, 2 + 10);
}

TEST_F(ReadLanesTest, ConnectionsTakeTurnsAtTries) {
  tries_.Post([this] { unblocked_.wait(); });
  std::string order;
  for (const char connection : std::string("aaaabc")) {
    lanes_.Run(
        {.holder = {1, static_cast<uint64_t>(connection)}}, /*is_large=*/false,
        [](const store::MayGoOn&) { return Status::Ok(); },
        [&order, connection](const Status&) { order += connection; });
  }
  unblocked_.count_down();
  tries_.Stop();
  EXPECT_EQ(order, "abcaaa");
}

TEST_F(ReadLanesTest, ScansEndBesideEndlessOnes) {
  std::vector<std::future<Outcome>> endless(8);
  for (auto& each : endless) each = Start({.holder = {1, 1}}, kEndless);
  AwaitScans(8);
  EXPECT_EQ(Start({.holder = {1, 1}}, 10 * kSliceKeys).get().keys, kTryKeys + 10 * kSliceKeys);
  EXPECT_EQ(Start({.holder = {1, 2}}, 50 * kSliceKeys).get().keys, kTryKeys + 50 * kSliceKeys);
  lanes_.Stop();
  for (auto& each : endless) EXPECT_EQ(each.get().status, ErrStopped());
  EXPECT_EQ(Start({}, 1).get().status, ErrStopped());
}

TEST_F(ReadLanesTest, AScanThatLosesItsPlaceBeginsAgain) {
  BlockScans();
  const size_t keys = 20 * kSliceKeys;
  std::vector<std::future<Outcome>> scans(8);
  for (auto& each : scans) each = Start({}, keys);
  AwaitScans(9);
  unblocked_.count_down();
  for (auto& each : scans) {
    const Outcome outcome = each.get();
    EXPECT_TRUE(outcome.status.ok());
    EXPECT_GE(outcome.keys, kTryKeys + keys);
    EXPECT_LE(outcome.keys, kTryKeys + ScanLimits().short_slices * kSliceKeys + keys);
  }
}

TEST_F(ReadLanesTest, WaitingReadsScanNothingMoreOnceTheirClientHasLeft) {
  BlockScans();
  std::vector<std::future<Outcome>> scans(85);
  for (auto& each : scans) each = Start({.client_left = &client_left_}, kEndless);
  AwaitScans(86);
  client_left_ = true;
  unblocked_.count_down();
  for (auto& each : scans) {
    const Outcome outcome = each.get();
    EXPECT_EQ(outcome.status.code(), Code::kCancelled);
    EXPECT_EQ(outcome.keys, kTryKeys);
  }
  EXPECT_EQ(Start({.client_left = &client_left_}, 100).get().keys, 0);
}

TEST_F(ReadLanesTest, ARunningScanEndsWithItsSliceOnceItsClientHasLeft) {
  size_t keys = 0;
  const auto read = [&](const store::MayGoOn& may_go_on) {
    while (may_go_on({.keys = ++keys})) client_left_ = keys > kSliceKeys;
    return Status::Ok();
  };
  std::promise<Status> status;
  lanes_.Run({.client_left = &client_left_}, /*is_large=*/true, read,
             [&status](const Status& result) { status.set_value(result); });
  EXPECT_EQ(status.get_future().get().code(), Code::kCancelled);
  EXPECT_EQ(keys, 2 * kSliceKeys);
}

TEST_F(ReadLanesTest, OnlyNewScansAreRefused) {
  BlockScans();
  for (size_t i = 0; i < ScanLimits().connection_places + 100; ++i) Start({}, kSliceKeys);
  EXPECT_EQ(Start({}, kSliceKeys).get().status.code(), Code::kUnavailable);
  EXPECT_TRUE(Start({}, 10).get().status.ok());
  std::future<Outcome> continued = Start({.continues_scan = true}, kSliceKeys);
  AwaitScans(ScanLimits().connection_places + 102);
  unblocked_.count_down();
  EXPECT_TRUE(continued.get().status.ok());
}

TEST_F(ReadLanesTest, AnUnsentAnswerHoldsBackTheScansOfItsConnection) {
  std::shared_ptr<UnsentAnswer> unsent;
  const size_t bytes = ScanLimits().connection_unsent_bytes_max;
  EXPECT_TRUE(Start({.holder = {1, 1}}, 1, bytes, &unsent).get().status.ok());
  std::future<Outcome> held = Start({.holder = {1, 1}}, kSliceKeys);
  EXPECT_TRUE(Start({.holder = {1, 2}}, kSliceKeys).get().status.ok());
  EXPECT_EQ(lanes_.stats().unsent_bytes, bytes);
  EXPECT_EQ(lanes_.stats().waiting, 1);
  unsent->Release(1000);
  EXPECT_TRUE(held.get().status.ok());
  unsent.reset();
  EXPECT_EQ(lanes_.stats().unsent_bytes, 0);
}

TEST_F(ReadLanesTest, ASliceThatDoesNotEndIsNoticed) {
  const auto later = [] { return ReadLanes::Clock::now() + ReadLanes::kStuckAfter; };
  const auto before = ReadLanes::Clock::now();
  EXPECT_TRUE(lanes_.CheckProgress(later()).ok());
  BlockScans();
  EXPECT_TRUE(lanes_.CheckProgress(before).ok());
  EXPECT_EQ(lanes_.CheckProgress(later()).message(), "large reads have made no progress for 10 s");
  unblocked_.count_down();
  AwaitScans(0);
  EXPECT_TRUE(lanes_.CheckProgress(later()).ok());
}

}  // namespace
}  // namespace raftkv::server
