#include "server/lease/lease_member.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "store/store_harness.h"

namespace raftkv::server {
namespace {

class LeaseMemberTest : public testing::Test, private LeaseIo {
 protected:
  static constexpr int64_t kLease = 7;

  using enum store::CommandType;

  explicit LeaseMemberTest(bool leads = true) {
    node_.store().SetLeaseObserver([this](const auto& events) { member_.OnEvents(events); });
    LogGrant(kLease, 60);
    Apply();
    if (leads) Lead();
  }

  void Lead() {
    member_.OnRole(Term(), NodeId());
    member_.OnRole(term(), NodeId(1));
    Settle();
  }
  Term term() { return node_.store().applied().position.term; }
  void Report() {
    const Index applied = node_.store().applied().position.index;
    if (auto update = backlog_.TakeUpdate(true, commit_, applied)) member_.OnBacklog(*update);
  }
  // Shows a command to the backlog. The store never applies it.
  void Show(Index index, const std::string& command) {
    raft::AppendTask task;
    Entry& entry = task.entries.emplace_back();
    entry.index = last_ = index;
    entry.term = term();
    entry.kind = EntryKind::kCommand;
    entry.payload = std::make_shared<const std::string>(command);
    summary_.Add(entry.position(), command);
    backlog_.OnAppend(task);
    Report();
  }
  // Makes the member know only what a start finds in the log, and lets it lead.
  void Restart() {
    member_.OnBacklog({.truncate_from = Index(1)});
    summary_.ForgetLeaseCommandsTo(node_.store().applied().position.index);
    backlog_ = Backlog(last_, summary_);
    Commit();
    Lead();
  }
  void Log(store::CommandType type, const std::string& body,
           const store::SessionRef& session = {}) {
    Show(node_.AppendRaw(type, body, session), store::EncodeCommand(type, 1, session, body));
  }
  Index LogGrant(int64_t id, int64_t ttl_s) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(id);
    grant.set_ttl(ttl_s);
    Log(kLeaseGrant, grant.SerializeAsString());
    return last_;
  }
  static std::string Revocation(int64_t id) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(id);
    return revoke.SerializeAsString();
  }
  void Commit() {
    commit_ = last_;
    Report();
    Settle();
  }
  void Apply() {
    node_.ApplyPending();
    Commit();
  }

  void Turn() {
    now_ += std::chrono::milliseconds(10);
    member_.SetTime(now_);
    member_.Work();
  }
  // Lets time pass, and answers the questions for a quorum.
  void Settle(int ms = 30) {
    for (; ms > 0; ms -= 10) {
      Turn();
      if (quorum_) std::exchange(quorum_, nullptr)(Status::Ok());
    }
  }
  std::optional<int64_t> Renew(int64_t id = kLease) {
    ttl_.reset();
    const auto note = [this](const StatusOr<LeaseStanding>& standing) { ttl_ = standing->ttl_s; };
    member_.Ask({id, /*renew=*/true, note, now_ + std::chrono::seconds(5)});
    Settle();
    return ttl_;
  }

  store::TestNode node_;
  LeaseMember member_{{}, 1, &node_.store(), this};
  std::optional<int64_t> ttl_;
  Backlog backlog_{Index(), {}};
  store::LogSummary summary_;
  Index last_;
  Index commit_;
  size_t answers_sent_ = 0;
  std::vector<store::CommandType> proposed_;
  std::function<void(const Status&)> end_proposal_;

 private:
  void SendQuestions(NodeId, const std::vector<LeaseRelay::Sent>&) override {}
  void SendAnswers(NodeId, const std::vector<LeaseAnswer>& answers) override {
    answers_sent_ += answers.size();
  }
  void AskQuorum(ReadNeeds, std::chrono::milliseconds,
                 std::function<void(const Status&)> done) override {
    quorum_ = std::move(done);
  }
  void Propose(Term, store::CommandType type, const std::string&,
               std::function<void(const Status&)> done) override {
    proposed_.push_back(type);
    end_proposal_ = std::move(done);
  }
  std::chrono::microseconds LastExpiryCost() override { return {}; }
  bool IsReadOnly() override { return false; }

  LeaseMember::Time now_ = LeaseMember::Time() + std::chrono::hours(1);
  std::function<void(const Status&)> quorum_;
};

TEST_F(LeaseMemberTest, ALeaseIsNotRenewedWhileItsRevocationWaitsToBeApplied) {
  ASSERT_EQ(Renew(), 60);
  Log(kLeaseRevoke, Revocation(kLease));
  EXPECT_EQ(Renew(), std::nullopt);
  Commit();
  EXPECT_EQ(ttl_, 0);
}

TEST_F(LeaseMemberTest, UpdatesAreUrgentOnlyWhileSomethingWaitsForThem) {
  Log(kLeaseRevoke, Revocation(kLease));
  EXPECT_FALSE(member_.awaits_backlog());
  ASSERT_EQ(Renew(), std::nullopt);
  EXPECT_TRUE(member_.awaits_backlog());
  Apply();
  EXPECT_FALSE(member_.awaits_backlog());

  last_ = node_.AppendNoop();
  Restart();
  EXPECT_TRUE(member_.awaits_backlog());
  Apply();
  EXPECT_FALSE(member_.awaits_backlog());
}

// This member has never listed the leases, so it must read them from the database.
class LeaseFollowerTest : public LeaseMemberTest {
 protected:
  LeaseFollowerTest() : LeaseMemberTest(/*leads=*/false) {}
};

TEST_F(LeaseFollowerTest, ANewLeaderThatFailsToReadTheLeasesDoesNotCallThemOver) {
  store::Engine& engine = node_.engine();
  const std::string unreadable = store::LeaseKey(kLease - 1);
  ASSERT_TRUE(engine.db()->Put({}, engine.kv().get(), unreadable, "damaged").ok());
  ASSERT_FALSE(node_.store().Leases(std::nullopt, 10).ok());
  Lead();
  EXPECT_EQ(Renew(), 60);
}

TEST_F(LeaseMemberTest, OnlyAChangeOfRightsPutsACommittedRevocationInDoubt) {
  LogGrant(8, 60);
  Apply();
  Show(node_.AppendNoop(), store::EncodeCommand(kMemberAttributes, 1, {}, ""));
  Log(kLeaseRevoke, Revocation(8));
  Commit();
  EXPECT_EQ(Renew(8), 0);
  Show(node_.AppendNoop(), store::EncodeCommand(kAuth, 1, {}, ""));
  Log(kLeaseRevoke, Revocation(kLease));
  Commit();
  EXPECT_EQ(Renew(), std::nullopt);
}

TEST_F(LeaseMemberTest, ARepeatedQuestionWaitsOnlyOnce) {
  const LeaseRelay::Sent question{.number = 5, .id = kLease, .renew = true};
  Log(kLeaseRevoke, Revocation(kLease));
  for (int copy = 0; copy < 3; ++copy) {
    member_.OnQuestion(NodeId(2), question);
    member_.OnQuestion(NodeId(3), question);
    Settle(1000);
  }
  Commit();
  EXPECT_EQ(answers_sent_, 2U);
  member_.OnQuestion(NodeId(2), question);
  Settle();
  EXPECT_EQ(answers_sent_, 3U) << "the first answer may have been lost";
}

TEST_F(LeaseMemberTest, NoLeaseRunsOutWhileTheLeaderReplaysItsLog) {
  LogGrant(8, 2);
  Apply();
  last_ = node_.AppendNoop();
  Restart();
  Settle(10'000);
  Apply();
  Settle(2000);
  EXPECT_TRUE(proposed_.empty());
  EXPECT_EQ(Renew(8), 2);
  Settle(3000);
  EXPECT_EQ(proposed_, std::vector{kLeaseExpire});
}

TEST_F(LeaseMemberTest, ALeaderThatReplaysItsLogRenewsAllButTheLeasesThatTheLogEnds) {
  LogGrant(8, 60);
  Apply();
  Log(kLeaseRevoke, Revocation(8));
  LogGrant(9, 30);
  Restart();
  EXPECT_EQ(Renew(kLease), 60);
  EXPECT_EQ(Renew(8), 0);
  EXPECT_EQ(Renew(9), 30);
}

TEST_F(LeaseMemberTest, AChangeOfRightsInTheReplayPutsARevocationInDoubt) {
  Show(node_.AppendNoop(), store::EncodeCommand(kAuth, 1, {}, ""));
  Log(kLeaseRevoke, Revocation(kLease));
  Restart();
  EXPECT_EQ(Renew(), std::nullopt);
}

TEST_F(LeaseMemberTest, ARemainingTimeInTheReplayCounts) {
  const Index granted = LogGrant(8, 600);
  Apply();
  store::LeaseCheckpoint many{term(), {}};
  many.leases.assign(LeaseBacklog::kChangesMax / 2, {9, Index(1), 300});
  Show(node_.AppendNoop(),
       store::EncodeCommand(kLeaseCheckpoint, 1, {}, store::EncodeLeaseCheckpoint(many)));
  for (const int64_t remaining_s : {1, 0, 5}) {
    Log(kLeaseCheckpoint, store::EncodeLeaseCheckpoint({term(), {{8, granted, remaining_s}}}));
  }
  Restart();
  Apply();
  Settle(5900);
  EXPECT_TRUE(proposed_.empty());
  Settle(1000);
  EXPECT_EQ(proposed_, std::vector{kLeaseExpire});
}

TEST_F(LeaseMemberTest, ARevocationThatFailsOnlyDelaysARenewal) {
  Log(kLeaseRevoke, Revocation(8), {"client", 1});
  Apply();
  Settle(58'000);
  Log(kLeaseRevoke, Revocation(kLease), {"client", 1});
  Commit();
  EXPECT_EQ(Renew(), std::nullopt);
  Settle(4000);
  Apply();
  EXPECT_EQ(ttl_, 60);
  EXPECT_TRUE(proposed_.empty());
}

TEST_F(LeaseMemberTest, ANewLeaderThatIsBehindRenewsAllButTheLeasesThatItsLogEnds) {
  const Index granted = LogGrant(8, 60);
  LogGrant(9, 60);
  Apply();
  Log(kLeaseExpire, store::EncodeLeaseExpiry({term(), {{8, granted}}}));
  Log(kLeaseRevoke, Revocation(9));
  LogGrant(10, 30);
  Commit();
  Lead();
  EXPECT_EQ(Renew(kLease), 60);
  EXPECT_EQ(Renew(8), 0);
  EXPECT_EQ(Renew(9), 0);
  EXPECT_EQ(Renew(10), 30);
  EXPECT_EQ(Renew(11), 0);
}

TEST_F(LeaseMemberTest, ALeaseThatIsGrantedAgainIsNotSaidToBeOver) {
  Log(kLeaseRevoke, Revocation(kLease));
  LogGrant(kLease, 30);
  Commit();
  EXPECT_EQ(Renew(), std::nullopt);
  Apply();
  EXPECT_EQ(ttl_, 30);
}

TEST_F(LeaseMemberTest, AFormerLeadersGrantGetsTheGracePeriodWhenItIsApplied) {
  LogGrant(8, 2);
  Lead();
  Apply();
  Settle(2900);
  EXPECT_TRUE(proposed_.empty());
  Settle(1000);
  EXPECT_EQ(proposed_, std::vector{kLeaseExpire});
}

TEST_F(LeaseMemberTest, ANewLeaderIgnoresARemainingTimeThatItsLogClears) {
  const Index granted = LogGrant(8, 600);
  Log(kLeaseCheckpoint, store::EncodeLeaseCheckpoint({term(), {{8, granted, 1}}}));
  Apply();
  Log(kLeaseCheckpoint, store::EncodeLeaseCheckpoint({term(), {{8, granted, 0}}}));
  Lead();
  Settle(5000);
  EXPECT_EQ(Renew(8), std::nullopt);
  ASSERT_EQ(proposed_, std::vector{kLeaseCheckpoint});
  end_proposal_(Status::Ok());
  Settle();
  EXPECT_EQ(ttl_, 600);
}

TEST_F(LeaseMemberTest, AnOverwrittenRevocationIsForgotten) {
  Show(last_ + 1, store::EncodeCommand(kLeaseRevoke, 1, {}, Revocation(kLease)));
  raft::AppendTask task;
  task.truncate_from = last_;
  backlog_.OnAppend(task);
  Report();
  Lead();
  EXPECT_EQ(Renew(), 60);
}

TEST_F(LeaseMemberTest, ARevocationThatDoesNotFitTheSummaryOfTheLogStillCounts) {
  Log(kLeaseRevoke, Revocation(kLease));
  Show(node_.AppendNoop(),
       store::EncodeCommand(kCopy, 1, {}, std::string(store::LogSummary::kBytesMax, 'x')));
  ASSERT_TRUE(summary_.lease_commands().empty());
  Restart();
  EXPECT_EQ(Renew(), std::nullopt);
  Apply();
  Settle();
  EXPECT_EQ(ttl_, 0);
}

TEST_F(LeaseMemberTest, CheckpointsThatDoNotFitTheBacklogStopNoRenewal) {
  store::LeaseCheckpoint many{term(), {}};
  many.leases.assign(LeaseBacklog::kChangesMax + 1, {8, Index(1), 300});
  Show(node_.AppendNoop(),
       store::EncodeCommand(kLeaseCheckpoint, 1, {}, store::EncodeLeaseCheckpoint(many)));
  LogGrant(9, 30);
  Commit();
  EXPECT_EQ(Renew(), 60);
}

TEST(BacklogTest, ASteadyLagIsReportedAtEveryTick) {
  Backlog backlog{Index(), {}};
  for (uint64_t tick = 1; tick <= 10; ++tick) backlog.OnTick(Index(tick), Index());
  for (uint64_t tick = 11; tick <= 40; ++tick) {
    backlog.OnTick(Index(tick), Index(tick - 10));
    EXPECT_EQ(backlog.lag_ticks(), 9U);
  }
  backlog.OnTick(Index(40), Index(40));
  EXPECT_EQ(backlog.lag_ticks(), 0U);
}

TEST_F(LeaseMemberTest, ARevocationThatDoesNotFitTheBacklogStillCounts) {
  store::LeaseExpiry many{term(), {}};
  many.leases.assign(LeaseBacklog::kChangesMax, {8, Index(1)});
  Show(node_.AppendNoop(),
       store::EncodeCommand(kLeaseExpire, 1, {}, store::EncodeLeaseExpiry(many)));
  Log(kLeaseRevoke, Revocation(kLease));
  Commit();
  EXPECT_TRUE(member_.awaits_backlog());
  EXPECT_EQ(Renew(), std::nullopt);
  Apply();
  EXPECT_EQ(ttl_, 0);
}

}  // namespace
}  // namespace raftkv::server
