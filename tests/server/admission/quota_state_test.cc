#include "server/admission/quota_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/errors/wire_texts.h"

namespace raftkv::server {
namespace {

class QuotaStateTest : public testing::Test {
 protected:
  using enum QuotaVerdict;

  void SetLimits(std::optional<uint64_t> keys, std::optional<uint64_t> bytes,
                 bool warn_only = false) {
    raftkvpb::Quota quota;
    quota.set_prefix("/p/\xff");
    if (keys) quota.set_max_keys(*keys);
    if (bytes) quota.set_max_bytes(*bytes);
    quota.set_warn_only(warn_only);
    state_.SetRule(quota);
  }
  void Use(int64_t keys, int64_t bytes, bool is_complete = true) {
    state_.Observe({{keys, bytes}, is_complete}, now_);
  }
  void Pass(int seconds) { now_ += std::chrono::seconds(seconds); }

  QuotaState state_;
  QuotaState::Time now_;
};

TEST_F(QuotaStateTest, TakesWhatFitsAndCountsAsFullWithinAMargin) {
  SetLimits(100, {});
  Use(99, 0);
  EXPECT_EQ(state_.Judge({1, 5}), kAdmit);
  EXPECT_EQ(state_.Judge({2, 5}), kRefuse);
  Use(100, 0);
  EXPECT_EQ(state_.Judge({0, 1'000'000}), kAdmit);
  Use(96, 0);
  EXPECT_TRUE(state_.is_full());
  EXPECT_EQ(state_.Judge({4, 5}), kAdmit);
  EXPECT_EQ(state_.Judge({5, 5}), kRefuse);
  const Status error = state_.Refuse({5, 5});
  EXPECT_THAT(error.message(),
              testing::HasSubstr(R"("/p/\xff" is full (its limit on keys is 100);)"));
  EXPECT_EQ(ReasonOfText(error.message()), Reason::kQuotaExceeded);
  Use(95, 0);
  EXPECT_FALSE(state_.is_full());
}

TEST_F(QuotaStateTest, WritesThatCountOnTheirDeletesDontWait) {
  SetLimits(100, 1000);
  Use(100, 1000);
  state_.Reserve({0, 50});
  EXPECT_EQ(state_.Judge({-3, -15}), kAdmit);
}

TEST_F(QuotaStateTest, ReplicasGetOnlyAQuotaThatIsCountedAndRefuses) {
  SetLimits({}, 1000);
  Use(1, 700, /*is_complete=*/false);
  EXPECT_EQ(state_.ForReplicas(), std::nullopt);
  Use(2, 5000);
  Use(2, 5010);
  EXPECT_EQ(state_.ForReplicas(), (store::CountedQuota{"/p/\xff", 5000}));
  SetLimits({}, 1000, /*warn_only=*/true);
  EXPECT_EQ(state_.ForReplicas(), std::nullopt);
}

TEST_F(QuotaStateTest, AHigherLimitReopensAtOnce) {
  SetLimits(100, {});
  Use(100, 0);
  SetLimits(101, {});
  Use(100, 0);
  EXPECT_EQ(state_.Judge({1, 5}), kAdmit);
}

TEST_F(QuotaStateTest, ARefusedLargeWriteKeepsNoSmallOneOut) {
  SetLimits({}, 1000);
  Use(1, 500);
  EXPECT_THAT(state_.Refuse({1, 600}).message(), testing::HasSubstr("no room for this write"));
  EXPECT_EQ(state_.Judge({1, 10}), kAdmit);
  Use(1, 960);
  EXPECT_THAT(state_.Refuse({1, 600}).message(),
              testing::HasSubstr("is full (its limit on bytes is 1000)"));
  EXPECT_EQ(state_.Judge({1, 40}), kAdmit);
  EXPECT_EQ(state_.Judge({1, 41}), kRefuse);
  EXPECT_EQ(state_.Report().refused(), 2U);
}

TEST_F(QuotaStateTest, ExistingKeysMayGrowALittleWithinAMargin) {
  SetLimits({}, 1'000'000);
  Use(9, 1'000'000);
  EXPECT_EQ(state_.Judge({1, 1}), kRefuse);
  EXPECT_EQ(state_.Judge({0, 4096}), kAdmit);
  EXPECT_EQ(state_.Judge({0, 4097}), kRefuse);
  Use(9, 1'049'990);
  EXPECT_EQ(state_.Judge({0, 10}), kAdmit);
  EXPECT_EQ(state_.Judge({0, 11}), kRefuse);
  EXPECT_EQ(state_.Judge({0, 0}), kAdmit);
  EXPECT_EQ(state_.Judge({1, -1}), kAdmit);
}

TEST_F(QuotaStateTest, AQuotaBelowTheUseHasItsMarginAboveTheLowestUse) {
  SetLimits({}, 1000, /*warn_only=*/true);
  Use(1, 10);
  Use(9, 5000);
  EXPECT_EQ(state_.Judge({1, 9000}), kAdmit);
  SetLimits({}, 1000);
  Use(9, 5000);
  EXPECT_EQ(state_.Judge({0, 50}), kAdmit);
  Use(9, 5050);
  EXPECT_EQ(state_.Judge({0, 1}), kRefuse);
  Use(8, 3000);
  EXPECT_EQ(state_.Judge({0, 51}), kRefuse);
}

TEST_F(QuotaStateTest, WritesInProgressMakeOthersWaitAndFreeNothing) {
  SetLimits(10, 1000);
  Use(8, 0);
  state_.Reserve({2, 0});
  state_.Reserve({-5, 10});
  EXPECT_EQ(state_.Judge({1, 1}), kWait);
  EXPECT_EQ(state_.Judge({0, 1}), kAdmit);
  state_.Release({2, 0});
  state_.Release({-5, 10});
  EXPECT_EQ(state_.Judge({2, 1000}), kAdmit);
}

TEST_F(QuotaStateTest, ACountIsAwaitedBrieflyAndNeverShownAsZero) {
  SetLimits(10, {});
  Use(0, 0, /*is_complete=*/false);
  EXPECT_EQ(state_.Judge({1, 1}), kWait);
  EXPECT_EQ(state_.Judge({-1, -1}), kAdmit);
  EXPECT_EQ(state_.Report().state(), raftkvpb::QuotaUse::COUNTING);
  EXPECT_FALSE(state_.Report().has_keys());
  Pass(1);
  Use(5, 0, /*is_complete=*/false);
  EXPECT_EQ(state_.Judge({1, 1}), kAdmit);
  Use(1024, 0, /*is_complete=*/false);
  EXPECT_EQ(state_.Judge({1, 1}), kRefuse);
}

TEST_F(QuotaStateTest, TheLowestAndTheHighestLimitWork) {
  SetLimits(0, {});
  Use(0, 0);
  EXPECT_EQ(state_.Judge({1, 1}), kRefuse);
  SetLimits(UINT64_MAX, UINT64_MAX);
  Use(5, 5);
  EXPECT_EQ(state_.Judge({1, 1}), kAdmit);
}

TEST_F(QuotaStateTest, ForetellsTheFirstLimitFromTheLastMinutes) {
  SetLimits(10'000, 1'000'000);
  Use(0, 0);
  Pass(9);
  Use(9, 900);
  EXPECT_EQ(state_.Report().measured_seconds(), 0U);
  Pass(91);
  Use(100, 100'000);
  EXPECT_EQ(state_.Report().full_in_seconds(), 900U);
  for (int minute = 0; minute < 16; ++minute) {
    Pass(60);
    Use(100, 100'000);
  }
  EXPECT_EQ(state_.Report().measured_seconds(), 900U);
  EXPECT_FALSE(state_.Report().has_full_in_seconds());
}

TEST_F(QuotaStateTest, AQuotaThatKeepsFillingUpIsNewsOnceAMinute) {
  SetLimits(1, {});
  int lines = 0;
  for (int second = 0; second < 120; ++second) {
    Use(1 - second % 2, 0);
    lines += state_.TakeNews() ? 1 : 0;
    Pass(1);
  }
  EXPECT_EQ(lines, 4);
}

}  // namespace
}  // namespace raftkv::server
