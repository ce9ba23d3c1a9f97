// A crowd of overdue leases delays nobody else's. Time is driven by hand.

#include <gtest/gtest.h>

#include <map>

#include "server/lease/lease_keeper.h"
#include "store/records/lease_owner.h"
#include "store/store_harness.h"

namespace raftkv::server {
namespace {

class FairExpiryTest : public testing::Test {
 protected:
  using Ms = std::chrono::milliseconds;
  using Us = std::chrono::microseconds;
  using Event = store::LeaseEvent;

  static constexpr int kCrowd = 20'000;
  static constexpr Us kLeaseCost{500};  // so the crowd takes 40 s

  FairExpiryTest() { keeper_.Lead(Term(1), now_); }

  static LeaseOwner Owner(uint64_t client, uint64_t connection) {
    return LeaseOwnerFor({client, connection}, NodeId(77));
  }

  int64_t Grant(int64_t ttl_s, LeaseOwner owner, Us cost = kLeaseCost) {
    const int64_t id = ++last_id_;
    leases_[id] = {{.id = id, .ttl_s = ttl_s, .granted = Index(static_cast<uint64_t>(id))}, cost};
    keeper_.OnEvent({Event::Kind::kGranted, leases_[id].lease, owner}, now_);
    return id;
  }
  void GrantCrowd(int64_t ttl_s, int count = kCrowd, Us cost = kLeaseCost) {
    for (int i = 0; i < count; ++i) Grant(ttl_s, Owner(1, i % 100), cost);
  }

  void Work(Us time) {
    for (const auto end = now_ + time; now_ < end; keeper_.Tick(now_))
      now_ = std::min(end, now_ + LeaseKeeper::kTick);
  }
  void Step() {
    keeper_.OnQuorum(now_);
    const auto expiry = keeper_.TakeExpiry(now_);
    Work(Ms(1));
    if (!expiry) return;
    Us cost{0};
    for (const auto& one : expiry->leases) cost += leases_.at(one.id).cost;
    Work(cost);
    busy_ += cost;
    for (const auto& one : expiry->leases) {
      keeper_.OnEvent({Event::Kind::kGone, leases_.at(one.id).lease}, now_);
      leases_.erase(one.id);
    }
    keeper_.OnExpiryEnd(LeaseFate::kApplied, now_, cost);
  }
  void Pass(Ms time) {
    for (const auto end = now_ + time; now_ < end;) Step();
  }
  int64_t MsUntilGone(int64_t id) {
    const auto start = now_;
    while (leases_.contains(id) && now_ - start < std::chrono::minutes(5)) Step();
    return (now_ - start) / Ms(1);
  }

  void LeadAgain() {
    keeper_.Lead(Term(2), now_);
    for (const auto& [id, each] : leases_) keeper_.Load(each.lease, now_);
  }
  void ForgetOwners() {
    keeper_.StepDown();
    keeper_.OnEvent({Event::Kind::kReplaced}, now_);
  }

  struct Granted {
    store::Lease lease;
    Us cost;
  };
  LeaseKeeper::Time now_{std::chrono::hours(1)};
  LeaseKeeper keeper_{{Ms(1000)}};
  std::map<int64_t, Granted> leases_;
  int64_t last_id_ = 0;
  Us busy_{0};
};

TEST_F(FairExpiryTest, AnotherClientOrConnectionIsOnTimeWithTheSameTtlAndDeadline) {
  GrantCrowd(3);
  const int64_t of_connection = Grant(3, Owner(1, 100));
  const int64_t of_client = Grant(3, Owner(2, 0));
  Pass(Ms(2990));
  EXPECT_LT(MsUntilGone(of_client), 100);
  EXPECT_LT(MsUntilGone(of_connection), 500);
  EXPECT_GT(leases_.size(), kCrowd * 9 / 10);
}

TEST_F(FairExpiryTest, AClientGetsAsMuchAsOneWithAHundredConnections) {
  GrantCrowd(3);
  int64_t last = 0;
  for (int i = 0; i < 200; ++i) last = Grant(3, Owner(2, 0));
  MsUntilGone(last);
  EXPECT_GT(leases_.size(), kCrowd - 400);
}

TEST_F(FairExpiryTest, ALateComerOnTheCrowdsOwnConnectionDoesNotWaitBehindIt) {
  for (int i = 0; i < kCrowd; ++i) Grant(3, Owner(1, 0));
  Pass(Ms(4000));
  EXPECT_LT(MsUntilGone(Grant(3, Owner(1, 0))), 3600);
}

TEST_F(FairExpiryTest, AFollowerKnowsTheOwnersOnceItLeads) {
  keeper_.StepDown();
  GrantCrowd(3);
  const int64_t quiet = Grant(3, Owner(1, 100));
  LeadAgain();
  EXPECT_LT(MsUntilGone(quiet), 5000);
}

TEST_F(FairExpiryTest, ALeaderKnowsTheOwnersInItsNextTerm) {
  GrantCrowd(3);
  const int64_t quiet = Grant(3, Owner(1, 100));
  LeadAgain();
  EXPECT_LT(MsUntilGone(quiet), 5000);
}

TEST_F(FairExpiryTest, LeasesWithoutOwnersTakeTurnsByTtlAndDeadline) {
  GrantCrowd(3);
  const int64_t longer = Grant(4, Owner(2, 0));
  const int64_t renewed = Grant(3, Owner(2, 0));
  ForgetOwners();
  LeadAgain();
  Pass(Ms(3000));
  ASSERT_EQ(keeper_.Renew(renewed, now_), LeaseKeeper::Renewal::kDone);
  EXPECT_LT(MsUntilGone(longer), 2600);
  EXPECT_LT(MsUntilGone(renewed), 1600);
}

TEST_F(FairExpiryTest, LeasesWithManyKeysDelayAnotherOnlyByOneOfThem) {
  GrantCrowd(3, 1000, Ms(300));
  Pass(Ms(60'000));
  for (int i = 0; i < 5; ++i) EXPECT_LT(MsUntilGone(Grant(3, Owner(1, 100), Us(50))), 4000) << i;
  busy_ = {};
  const auto later = now_;
  Pass(Ms(60'000));
  EXPECT_LT(busy_ * 3, now_ - later) << "most of the apply thread's time belongs to others";
  EXPECT_GT(busy_ * 5, now_ - later);
}

TEST_F(FairExpiryTest, TheFirstCommandAfterAPauseTriesOneLease) {
  GrantCrowd(1, 5000, Us(1));
  Pass(Ms(3000));
  ASSERT_TRUE(leases_.empty());
  GrantCrowd(3, 100, Ms(300));
  Pass(Ms(500));
  EXPECT_LT(MsUntilGone(Grant(3, Owner(2, 0))), 4500);
}

TEST_F(FairExpiryTest, AStreamOfNewcomersLeavesTurnsToTheCrowd) {
  GrantCrowd(1, 200, Ms(1));
  for (uint64_t client = 2; client < 100; ++client) {
    for (uint64_t connection = 0; connection < 100; ++connection)
      Grant(1, Owner(client, connection), Ms(1));
  }
  MsUntilGone(200);
  EXPECT_GT(leases_.size(), 1000u);
}

TEST(LeaseOwnersTest, ItForgetsWhatIsTakenAndKeepsTheRest) {
  LeaseOwners owners;
  for (uint32_t i = 1; i <= 10'000; ++i) {
    owners.Add(Index(i), i);
    if (i % 100 != 0) {
      EXPECT_EQ(owners.Take(Index(i)), i);
    }
  }
  EXPECT_LE(owners.rows(), 200u);
  EXPECT_EQ(owners.Take(Index(299)), 0u);
  EXPECT_EQ(owners.Take(Index(300)), 300u);
  EXPECT_EQ(owners.Take(Index(300)), 0u);
}

TEST(LeaseOwnersTest, AGrantsOwnerReachesTheEventButNotTheStateAndCannotBeForged) {
  etcdserverpb::LeaseGrantRequest plain;
  plain.set_id(5);
  plain.set_ttl(60);
  etcdserverpb::LeaseGrantRequest forged = plain;
  store::SetLeaseOwner(666, &forged);
  etcdserverpb::LeaseGrantRequest received;
  ASSERT_TRUE(received.ParseFromString(forged.SerializeAsString()));
  store::SetLeaseOwner(42, &received);

  store::TestNode with_owner;
  store::TestNode without;
  std::vector<uint32_t> owners;
  for (store::TestNode* node : {&with_owner, &without}) {
    node->store().SetLeaseObserver([&](const auto& events) { owners.push_back(events[0].owner); });
    node->Apply(store::CommandType::kLeaseGrant, node == &without ? plain : received);
  }
  EXPECT_EQ(owners, (std::vector<uint32_t>{42, 0}));
  EXPECT_EQ(with_owner.RawContent(), without.RawContent());
}

}  // namespace
}  // namespace raftkv::server
