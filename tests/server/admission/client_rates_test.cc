#include "server/admission/client_rates.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

class ClientRatesTest : public testing::Test {
 protected:
  using Limit = raftkvpb::ClientLimit;
  static constexpr int64_t kRefused = -1;

  // Returns whether the limits of `client_` have changed.
  bool Set(Limit::Kind kind, const std::string& name, uint64_t requests, uint64_t bytes) {
    Limit& limit = limits_[{kind, name}];
    limit.set_kind(kind);
    limit.set_name(name);
    limit.set_requests_per_second(requests);
    limit.set_bytes_per_second(bytes);
    const uint64_t before = rates_.VersionOf(client_);
    rates_.SetLimits(limits_);
    return rates_.VersionOf(client_) != before;
  }
  int64_t WaitMs(const ClientRates::Arrival& call = {}) {
    const StatusOr<ClientRates::Turn> turn = rates_.Admit(client_, call, now_);
    return turn.ok() ? turn->wait / std::chrono::milliseconds(1) : kRefused;
  }

  rpc::ConnectionOwner client_{.host = "10.0.0.7", .certificate = "batch", .user = "alice"};
  ClientRates::Time now_{std::chrono::hours(1)};
  ClientRates::Limits limits_;
  ClientRates rates_;
};

TEST_F(ClientRatesTest, ABurstPassesThenCallsWaitAndThenTheyAreRefusedAtNoCost) {
  Set(Limit::USER, "alice", 10, 0);
  for (int i = 0; i <= 10; ++i) EXPECT_EQ(WaitMs(), 0);
  for (int i = 1; i <= 100; ++i) EXPECT_EQ(WaitMs(), 100 * i);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(WaitMs(), kRefused);
  now_ += std::chrono::seconds(10);
  EXPECT_EQ(WaitMs(), 100);
}

TEST_F(ClientRatesTest, ARequestLargerThanTheRatePassesAndIsPaidForAfterwards) {
  Set(Limit::CERTIFICATE, "batch", 0, 1000);
  EXPECT_EQ(WaitMs({.request_bytes = 100'000}), 0);
  EXPECT_EQ(WaitMs(), kRefused);
  now_ += std::chrono::seconds(98);
  EXPECT_EQ(WaitMs({.request_bytes = 100'000}), 1000);
}

TEST_F(ClientRatesTest, NoCallWaitsBeyondItsDeadlineOrTheMemory) {
  Set(Limit::USER, "alice", 0, 1000);
  EXPECT_EQ(WaitMs({.request_bytes = 3000}), 0);
  EXPECT_EQ(WaitMs({.patience = std::chrono::seconds(2)}), kRefused);
  const ClientRates::Arrival call{.waiting_bytes_max = 2 * ClientRates::kCallBytes};
  EXPECT_EQ(WaitMs(call), 2000);
  EXPECT_EQ(WaitMs(call), 2000);
  EXPECT_EQ(WaitMs(call), kRefused);
  now_ += std::chrono::seconds(2);
  rates_.Charge(client_, 1000, now_);
  EXPECT_EQ(WaitMs(call), 1000);
}

TEST_F(ClientRatesTest, EveryLimitThatMatchesAppliesAndNoOther) {
  Set(Limit::USER, "batch", 0, 1);
  Set(Limit::USER, "alice", 0, 2000);
  Set(Limit::ADDRESS, "10.0.0.7", 0, 1000);
  EXPECT_EQ(rates_.Charge(client_, 4000, now_), std::chrono::seconds(3));
  client_ = {.host = "[::ffff:10.0.0.7]", .certificate = "", .user = "bob"};
  EXPECT_EQ(WaitMs(), 3000);
  client_ = {.host = "10.0.0.70", .certificate = "", .user = "alice"};
  EXPECT_EQ(WaitMs(), 1000);
  client_.user = "";
  EXPECT_EQ(WaitMs(), 0);
}

TEST_F(ClientRatesTest, LargeResponsesAreExpectedAndAWrongGuessIsGivenBack) {
  Set(Limit::USER, "alice", 0, 1000);
  rates_.Settle(client_, /*prepaid_bytes=*/0, /*response_bytes=*/1'000'000);
  for (const int64_t wait_ms : {0, 0, 1000, 2000}) EXPECT_EQ(WaitMs(), wait_ms);
  for (int i = 0; i < 4; ++i) rates_.Settle(client_, 1000, 0);
  EXPECT_EQ(WaitMs(), 0);
}

TEST_F(ClientRatesTest, RequestsWithinAStreamShareTheRateAndAreNeverRefused) {
  Set(Limit::USER, "alice", 1, 0);
  for (int i = 0; i < 21; ++i) rates_.AdmitWithinStream(client_, 10, now_);
  EXPECT_EQ(WaitMs(), kRefused);
  EXPECT_EQ(rates_.AdmitWithinStream(client_, 10, now_), std::chrono::seconds(20));
}

TEST_F(ClientRatesTest, OnlyAChangedLimitForgetsItsDebt) {
  EXPECT_TRUE(Set(Limit::USER, "alice", 0, 1));
  rates_.Charge(client_, UINT64_MAX, now_);
  EXPECT_FALSE(Set(Limit::USER, "alice", 0, 1));
  EXPECT_FALSE(Set(Limit::USER, "bob", 1, 0));
  EXPECT_EQ(WaitMs(), kRefused);
  EXPECT_TRUE(Set(Limit::USER, "alice", 0, 2));
  EXPECT_EQ(WaitMs(), 0);
}

}  // namespace
}  // namespace raftkv::server
