#include "server/lease/lease_member.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "store/store_harness.h"

namespace raftkv::server {
namespace {

class LeaseMemberTest : public testing::Test, private LeaseIo {
 protected:
  static constexpr int64_t kLease = 7;

  LeaseMemberTest() {
    node_.store().SetLeaseObserver([this](const auto& events) { member_.OnEvents(events); });
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(60);
    node_.Apply(store::CommandType::kLeaseGrant, grant);
    member_.OnRole(Term(1), NodeId(1));
    Settle();
  }

  void Turn() {
    now_ += std::chrono::milliseconds(1);
    member_.SetTime(now_);
    member_.Work();
  }
  // Answers the questions for a quorum, which includes applying what is committed.
  void Settle() {
    for (int turns = 0; turns < 3; ++turns) {
      Turn();
      if (!quorum_) continue;
      node_.ApplyPending();
      std::exchange(quorum_, nullptr)(Status::Ok());
    }
  }
  void Renew() {
    ttl_.reset();
    const auto note = [this](const StatusOr<LeaseStanding>& standing) { ttl_ = standing->ttl_s; };
    member_.Ask({kLease, /*renew=*/true, note, now_ + std::chrono::seconds(5)});
    Turn();
  }

  store::TestNode node_;
  LeaseMember member_{{}, 1, &node_.store(), this};
  std::optional<int64_t> ttl_;

 private:
  void SendQuestions(NodeId, const std::vector<LeaseRelay::Sent>&) override {}
  void SendAnswers(NodeId, const std::vector<LeaseAnswer>&) override {}
  void AskQuorum(std::function<void(const Status&)> done) override { quorum_ = std::move(done); }
  void Propose(Term, store::CommandType, const std::string&,
               std::function<void(const Status&)>) override {}
  std::chrono::microseconds LastExpiryCost() override { return {}; }
  bool IsReadOnly() override { return false; }

  LeaseMember::Time now_ = LeaseMember::Time() + std::chrono::hours(1);
  std::function<void(const Status&)> quorum_;
};

TEST_F(LeaseMemberTest, ALeaseIsNotRenewedWhileItsRevocationWaitsToBeApplied) {
  Renew();
  ASSERT_EQ(ttl_, 60);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(kLease);
  node_.Append(store::CommandType::kLeaseRevoke, revoke);
  member_.OnRevocationCommitted(kLease);
  Renew();
  EXPECT_EQ(ttl_, std::nullopt);
  Settle();
  EXPECT_EQ(ttl_, 0);
}

TEST_F(LeaseMemberTest, ARevocationThatFailsOnlyDelaysARenewal) {
  member_.OnRevocationCommitted(kLease);
  Renew();
  Settle();
  EXPECT_EQ(ttl_, 60);
}

}  // namespace
}  // namespace raftkv::server
