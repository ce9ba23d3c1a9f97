// The leader's deadlines of leases; time is by hand.

#include "server/lease/lease_keeper.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <vector>

namespace raftkv::server {
namespace {

using std::chrono::hours;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using Renewal = LeaseKeeper::Renewal;
using Kind = store::LeaseEvent::Kind;

store::Lease MakeLease(int64_t id, int64_t ttl_s, Index granted = Index(1)) {
  store::Lease lease;
  lease.id = id;
  lease.ttl_s = ttl_s;
  lease.granted = granted;
  return lease;
}

// A keeper with a quorum that always answers, and a state machine that applies at once. It notes
// when each lease went.
class LeaseKeeperTest : public ::testing::Test {
 protected:
  LeaseKeeperTest() { keeper_.Lead(Term(3), now_); }

  void Grant(int64_t id, int64_t ttl_s, Index granted = Index(1)) {
    leases_[id] = MakeLease(id, ttl_s, granted);
    keeper_.OnEvent({Kind::kGranted, leases_[id]}, now_);
  }

  void Pass(milliseconds time) {
    for (const auto end = now_ + time; now_ < end;) {
      now_ = std::min(end, now_ + LeaseKeeper::kTick);
      if (quorum_) keeper_.OnQuorum(now_);
      keeper_.Tick(now_);
      ApplyWhatIsDue();
    }
  }

  void ApplyWhatIsDue() {
    while (const auto expiry = keeper_.TakeExpiry(now_)) {
      EXPECT_EQ(expiry->term, Term(3));
      for (const store::LeaseExpiry::One& one : expiry->leases) {
        EXPECT_EQ(one.granted, leases_.at(one.id).granted);
        gone_[one.id] = now_;
        keeper_.OnEvent({Kind::kGone, leases_.at(one.id)}, now_);
        leases_.erase(one.id);
      }
      keeper_.OnExpiryEnd(LeaseFate::kApplied, now_, microseconds(0));
    }
    while (const auto checkpoint = keeper_.TakeCheckpoint(now_)) {
      for (const store::LeaseCheckpoint::One& one : checkpoint->leases) {
        leases_.at(one.id).remaining_s = one.remaining_s;
      }
      keeper_.OnCheckpointEnd(LeaseFate::kApplied, now_);
    }
  }

  // When a lease went, counted from `since`.
  milliseconds GoneAfter(int64_t id, LeaseKeeper::Time since) {
    EXPECT_TRUE(gone_.contains(id)) << id;
    return std::chrono::duration_cast<milliseconds>(gone_[id] - since);
  }

  // Another node begins to lead with what is applied.
  void ChangeLeader() {
    keeper_.Lead(Term(3), now_);
    keeper_.OnQuorum(now_);
    for (const auto& [id, lease] : leases_) keeper_.Load(lease, now_);
  }

  LeaseKeeper::Time now_ = LeaseKeeper::Time(hours(1));
  bool quorum_ = true;
  LeaseKeeper keeper_{{seconds(1)}};
  std::map<int64_t, store::Lease> leases_;
  std::map<int64_t, LeaseKeeper::Time> gone_;
};

TEST_F(LeaseKeeperTest, ALeaseEndsSoonAfterItsDeadlineAndNeverBefore) {
  const auto start = now_;
  for (int64_t i = 1; i <= 40; ++i) {
    Grant(i, 2 + i % 5);
    Grant(-i, 3);
    Pass(milliseconds(37));
  }
  Pass(seconds(10));
  EXPECT_EQ(gone_.size(), 80u);
  for (int64_t i = 1; i <= 40; ++i) {
    const auto granted = start + (i - 1) * milliseconds(37);
    EXPECT_GE(GoneAfter(i, granted), seconds(2 + i % 5));
    EXPECT_LE(GoneAfter(i, granted), seconds(2 + i % 5) + milliseconds(700));
    EXPECT_GE(GoneAfter(-i, granted), seconds(3));
  }
  EXPECT_EQ(keeper_.counts().leases, 0u);
}

TEST_F(LeaseKeeperTest, ARenewedLeaseHasItsFullTtlAgain) {
  Grant(7, 3);
  for (int i = 0; i < 10; ++i) {
    Pass(seconds(2));
    ASSERT_EQ(keeper_.Renew(7, now_), Renewal::kDone);
  }
  EXPECT_EQ(keeper_.Find(7, now_), (LeaseStanding{3, 3}));
  const auto renewed = now_;
  Pass(seconds(5));
  EXPECT_GE(GoneAfter(7, renewed), seconds(3));
  EXPECT_EQ(keeper_.Renew(7, now_), Renewal::kUnknown);
  EXPECT_EQ(keeper_.Find(7, now_), std::nullopt);
}

TEST_F(LeaseKeeperTest, LeasesThatOutlastTheWheelEndInTime) {
  Grant(1, 3 * 3600);
  Grant(2, store::kLeaseTtlMaxS);
  const auto granted = now_;
  Pass(hours(4));
  EXPECT_GE(GoneAfter(1, granted), hours(3));
  EXPECT_LE(GoneAfter(1, granted), hours(3) + seconds(1));
  EXPECT_EQ(keeper_.Find(2, now_)->rest_s, store::kLeaseTtlMaxS - 4 * 3600);
}

// --- Who may end a lease ----------------------------------------------------------------------

TEST_F(LeaseKeeperTest, ALeaderWithoutAQuorumNeitherRenewsNorEnds) {
  Grant(1, 2);
  Grant(2, 60);
  quorum_ = false;
  Pass(seconds(5));
  EXPECT_TRUE(gone_.empty());
  EXPECT_EQ(keeper_.Renew(2, now_), Renewal::kWait);
  EXPECT_TRUE(keeper_.WantsQuorum(now_));
  quorum_ = true;
  Pass(milliseconds(100));
  EXPECT_TRUE(gone_.contains(1));
  EXPECT_EQ(keeper_.Renew(2, now_), Renewal::kDone);
}

TEST_F(LeaseKeeperTest, ARenewalWaitsForTheFateOfAnExpiry) {
  Grant(1, 2);
  Grant(2, 2);
  quorum_ = false;  // so that nothing is applied by itself
  Pass(seconds(3));
  EXPECT_EQ(keeper_.counts().overdue, 2u);
  keeper_.OnQuorum(now_);
  ASSERT_EQ(keeper_.Renew(2, now_), Renewal::kDone) << "nobody has decided its end yet";
  const auto expiry = keeper_.TakeExpiry(now_);
  ASSERT_TRUE(expiry);
  EXPECT_EQ(expiry->leases, (std::vector<store::LeaseExpiry::One>{{1, Index(1)}}));
  EXPECT_EQ(keeper_.Renew(1, now_), Renewal::kWait);

  keeper_.OnExpiryEnd(LeaseFate::kRefused, now_, microseconds(0));
  EXPECT_EQ(keeper_.Renew(1, now_), Renewal::kDone) << "it never got into the log";
}

TEST_F(LeaseKeeperTest, ALeaseWhoseExpiryMayYetBeAppliedIsNotRenewed) {
  Grant(1, 2);
  quorum_ = false;
  Pass(seconds(3));
  keeper_.OnQuorum(now_);
  ASSERT_TRUE(keeper_.TakeExpiry(now_));
  keeper_.OnExpiryEnd(LeaseFate::kUnknown, now_, microseconds(0));
  EXPECT_EQ(keeper_.Renew(1, now_), Renewal::kWait);

  now_ = std::max(now_, keeper_.NextCommand().value());
  keeper_.OnQuorum(now_);
  ASSERT_TRUE(keeper_.TakeExpiry(now_));
  keeper_.OnExpiryEnd(LeaseFate::kRefused, now_, microseconds(0));
  EXPECT_EQ(keeper_.Renew(1, now_), Renewal::kWait) << "the first command is still in the log";
  quorum_ = true;
  Pass(seconds(1));
  EXPECT_TRUE(gone_.contains(1)) << "it is proposed again";
}

TEST_F(LeaseKeeperTest, ALeaseGrantedAnewIsAnotherOne) {
  Grant(5, 2, Index(10));
  Pass(seconds(1));
  const store::Lease former = leases_[5];
  Grant(5, 2, Index(20));
  const auto granted = now_;
  keeper_.OnEvent({Kind::kGone, former}, now_);  // in whichever order it hears of them
  Pass(seconds(4));
  EXPECT_GE(GoneAfter(5, granted), seconds(2));
}

TEST_F(LeaseKeeperTest, ALeaseWithTooManyKeysIsEndedAgainUntilItIsGone) {
  Grant(1, 60);
  leases_[1].ending = true;
  keeper_.OnEvent({Kind::kEnding, leases_[1]}, now_);  // a client has revoked it
  keeper_.OnQuorum(now_);
  EXPECT_EQ(keeper_.Renew(1, now_), Renewal::kOver);
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(keeper_.TakeExpiry(now_)) << i;
    keeper_.OnEvent({Kind::kEnding, leases_[1]}, now_);
    keeper_.OnExpiryEnd(LeaseFate::kApplied, now_, microseconds(0));
    now_ += milliseconds(100);
  }
  Pass(milliseconds(100));
  EXPECT_TRUE(gone_.contains(1));
}

// --- Time that must not count -----------------------------------------------------------------

TEST_F(LeaseKeeperTest, TimeStandsStillWhileTheProcessDoes) {
  Grant(1, 6);
  Pass(seconds(2));
  now_ += hours(2);  // stopped, or suspended
  keeper_.OnQuorum(now_);
  EXPECT_EQ(keeper_.Find(1, now_)->rest_s, 4);
  const auto resumed = now_;
  Pass(seconds(6));
  EXPECT_GE(GoneAfter(1, resumed), seconds(4));
}

TEST_F(LeaseKeeperTest, ANewLeaderGivesTheFullTtlAndAnElectionTimeout) {
  Grant(1, 6);
  Pass(seconds(5));
  ChangeLeader();
  const auto elected = now_;
  EXPECT_EQ(keeper_.Find(1, now_), (LeaseStanding{6, 6}));
  Pass(seconds(10));
  EXPECT_GE(GoneAfter(1, elected), seconds(7));
  EXPECT_LE(GoneAfter(1, elected), seconds(8));
}

// --- Long leases ------------------------------------------------------------------------------

TEST_F(LeaseKeeperTest, ARenewalAtANewLeaderDoesNotShortenTheLease) {
  Grant(1, 5);
  ChangeLeader();
  const auto changed = now_;
  ASSERT_EQ(keeper_.Renew(1, now_), Renewal::kDone);
  Pass(seconds(8));
  EXPECT_GE(GoneAfter(1, changed), seconds(6));
}

TEST_F(LeaseKeeperTest, ALongLeaseEndsThoughLeadersChange) {
  Grant(1, 3600);
  const auto granted = now_;
  for (int i = 0; i < 12; ++i) {
    Pass(minutes(7));
    ChangeLeader();
  }
  // Each change may give back what had passed since the last checkpoint.
  EXPECT_GE(GoneAfter(1, granted), minutes(60));
  EXPECT_LE(GoneAfter(1, granted), minutes(84));
}

TEST_F(LeaseKeeperTest, ARenewalTakesBackTheRestInTheLog) {
  Grant(1, 600);
  Pass(minutes(6));
  EXPECT_EQ(leases_[1].remaining_s, 300);
  ASSERT_EQ(keeper_.Renew(1, now_), Renewal::kWait);
  ApplyWhatIsDue();
  EXPECT_EQ(leases_[1].remaining_s, 0);
  ASSERT_EQ(keeper_.Renew(1, now_), Renewal::kDone);
  ChangeLeader();
  EXPECT_EQ(keeper_.Find(1, now_)->rest_s, 600);
}

TEST_F(LeaseKeeperTest, LeasesThatAreRenewedOftenCostNoWrites) {
  Grant(1, 900);
  quorum_ = false;
  for (int i = 0; i < 30; ++i) {
    Pass(minutes(4));
    keeper_.OnQuorum(now_);
    ASSERT_EQ(keeper_.TakeCheckpoint(now_), std::nullopt);
    ASSERT_EQ(keeper_.Renew(1, now_), Renewal::kDone);
  }
}

// --- Very many leases -------------------------------------------------------------------------

TEST_F(LeaseKeeperTest, AHundredThousandThatEndAtOnceLeaveRoomForOthers) {
  constexpr int64_t kLeases = 100'000;
  constexpr auto kCost = microseconds(10);  // to apply the end of one lease
  for (int64_t id = 1; id <= kLeases; ++id) Grant(id, 5);
  quorum_ = false;
  Pass(seconds(6));
  ASSERT_EQ(keeper_.counts().overdue, static_cast<size_t>(kLeases));
  const auto start = now_;
  microseconds busy{0};
  while (keeper_.counts().leases > 0) {
    keeper_.OnQuorum(now_);
    const auto expiry = keeper_.TakeExpiry(now_);
    if (!expiry) {
      ASSERT_GT(keeper_.NextCommand(), now_);
      now_ = *keeper_.NextCommand();
      continue;
    }
    const microseconds cost = expiry->leases.size() * kCost;
    EXPECT_LE(cost, milliseconds(2)) << "other writes wait for so long";
    busy += cost;
    now_ += cost + milliseconds(1);
    for (const store::LeaseExpiry::One& one : expiry->leases) {
      keeper_.OnEvent({Kind::kGone, leases_.at(one.id)}, now_);
    }
    keeper_.OnExpiryEnd(LeaseFate::kApplied, now_, cost);
  }
  EXPECT_LT(now_ - start, seconds(10));
  EXPECT_LT(busy * 3, now_ - start) << "most of the apply thread's time belongs to others";
}

TEST_F(LeaseKeeperTest, GrantsAndRevokesInAnyOrderKeepTheTableWhole) {
  uint64_t random = 1;
  for (int i = 0; i < 200'000; ++i) {
    random = random * 6364136223846793005u + 1442695040888963407u;
    const auto id = static_cast<int64_t>(random >> 54) * 64 - 20'000;
    if (id == 0) continue;
    const auto lease = leases_.find(id);
    if (lease == leases_.end()) {
      Grant(id, 2 + static_cast<int64_t>(random % 10'000), Index(static_cast<uint64_t>(i)));
    } else {
      ASSERT_TRUE(keeper_.Find(id, now_)) << id;
      keeper_.OnEvent({Kind::kGone, lease->second}, now_);
      ASSERT_FALSE(keeper_.Find(id, now_)) << id;
      leases_.erase(lease);
    }
  }
  EXPECT_EQ(keeper_.counts().leases, leases_.size());
  for (const auto& [id, lease] : leases_) EXPECT_TRUE(keeper_.Find(id, now_)) << id;
  Pass(hours(3));
  EXPECT_EQ(keeper_.counts().leases, 0u);
}

}  // namespace
}  // namespace raftkv::server
