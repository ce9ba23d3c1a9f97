// Time by hand: what members stamp while wall clocks are wrong, and which sessions that costs.

#include "store/tables/cluster_clock.h"

#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kWallMs = 1'700'000'000'000;
constexpr uint64_t kYearMs = 365ull * 24 * 3600 * 1000;
const ClusterClock::Steady::time_point kStart{hours(5)};

TEST(ClusterClockTest, TheFirstStampIsAWallClocksAndLaterOnesAddWhatHasPassed) {
  ClusterClock clock;
  EXPECT_FALSE(clock.known());
  EXPECT_EQ(clock.Stamp(kStart, kWallMs), kWallMs);
  EXPECT_EQ(clock.Stamp(kStart + seconds(1), kWallMs + kYearMs), kWallMs + 1000);
  EXPECT_EQ(clock.Stamp(kStart + seconds(2), kWallMs - kYearMs), kWallMs + 2000);
}

TEST(ClusterClockTest, AFollowerCountsIdleTimeAndGoesOnFromThere) {
  ClusterClock clock;
  clock.Observe(0, kStart);
  EXPECT_FALSE(clock.known());
  clock.Observe(kWallMs, kStart);
  EXPECT_TRUE(clock.known());
  EXPECT_EQ(clock.Stamp(kStart + hours(30), 0), kWallMs + 30 * 3600 * 1000);
}

TEST(ClusterClockTest, AFollowerGoesBackOnceToANewLeaderThatIsBehind) {
  ClusterClock clock;
  clock.Observe(kWallMs, kStart, Term(1));
  clock.Observe(kWallMs, kStart + seconds(60), Term(2));  // the leader's first entry has no stamp
  EXPECT_EQ(clock.Read(kStart + seconds(60)), kWallMs + 60'000);
  clock.Observe(kWallMs + 1000, kStart + seconds(61), Term(2));
  EXPECT_EQ(clock.Read(kStart + seconds(61)), kWallMs + 1000);
  clock.Observe(kWallMs + 1001, kStart + seconds(65), Term(2));  // it arrived late
  EXPECT_EQ(clock.Read(kStart + seconds(65)), kWallMs + 5000);
}

TEST(ClusterClockTest, ItFollowsOneThatIsAheadAndNeverGoesBack) {
  ClusterClock clock;
  clock.Observe(kWallMs, kStart);
  clock.Observe(kWallMs + 500, kStart + seconds(1));  // it took half a second to get here
  EXPECT_EQ(clock.Stamp(kStart + seconds(1), 0), kWallMs + 1000);
  clock.Observe(kWallMs + 9000, kStart + seconds(2));
  EXPECT_EQ(clock.Stamp(kStart + seconds(3), 0), kWallMs + 10'000);
}

// A leader whose wall clock is a year ahead starts a new cluster's clock, but nothing that it
// stamped is committed. Another one's first command is.
TEST(ClusterClockTest, AStartThatWasNeverCommittedGivesWay) {
  ClusterClock clock;
  EXPECT_EQ(clock.Stamp(kStart, kWallMs + kYearMs), kWallMs + kYearMs);
  clock.Observe(kWallMs, kStart + seconds(1));
  EXPECT_EQ(clock.Stamp(kStart + seconds(1), kWallMs + kYearMs), kWallMs);
}

// Members whose steady clocks have nothing in common, and one replicated state.
class WrongWallClockTest : public testing::Test {
 protected:
  static constexpr int kMembers = 3;

  // A write in a session, by a leader whose wall clock is off by `wrong_ms`.
  ApplyResult Write(int leader, const std::string& client, uint64_t sequence,
                    uint64_t wrong_ms = 0) {
    const uint64_t wall_ms = kWallMs + static_cast<uint64_t>(passed_.count()) + wrong_ms;
    const uint64_t time_ms = clocks_[leader].Stamp(SteadyOf(leader), wall_ms);
    ApplyResult result =
        state_.Apply(CommandType::kPut, PutOf("k", "v"), {client, sequence}, time_ms);
    for (int i = 0; i < kMembers; ++i) {
      clocks_[i].Observe(state_.store().applied().time_ms, SteadyOf(i));
    }
    return result;
  }

  ClusterClock::Steady::time_point SteadyOf(int member) const {
    return kStart + hours(100 * member) + passed_;
  }

  TestNode state_;
  ClusterClock clocks_[kMembers];
  milliseconds passed_{0};
};

TEST_F(WrongWallClockTest, ForgetsNobodyAndKeepsNobody) {
  state_.SetSessionLimits({.sessions_max = 2, .ttl_ms = 60'000});
  ASSERT_TRUE(Write(0, "a", 1).status.ok());
  passed_ += seconds(10);
  ASSERT_TRUE(Write(1, "b", 1, kYearMs).status.ok());
  EXPECT_TRUE(Write(1, "a", 1, kYearMs).from_session) << "a was forgotten";
  passed_ += seconds(10);
  EXPECT_EQ(Write(2, "c", 1).status, ErrTooManySessions());
  passed_ += seconds(61);  // in which nobody writes
  EXPECT_TRUE(Write(2, "c", 1).status.ok()) << "a and b live on";
}

// A version that stamped the wall clock has left this behind.
TEST_F(WrongWallClockTest, AStateThatIsAYearAheadForgetsIdleSessionsInTimeAgain) {
  state_.SetSessionLimits({.sessions_max = 1, .ttl_ms = 60'000});
  state_.Apply(CommandType::kPut, PutOf("k", "v"), {"a", 1}, kWallMs + kYearMs);
  for (int i = 0; i < kMembers; ++i) clocks_[i].Observe(kWallMs + kYearMs, SteadyOf(i));
  passed_ += seconds(50);
  EXPECT_EQ(Write(1, "b", 1).status, ErrTooManySessions());
  passed_ += seconds(12);
  EXPECT_TRUE(Write(1, "b", 1).status.ok());
}

}  // namespace
}  // namespace raftkv::store
