// Three judges that exchange their notes, with time driven by hand. Member 1 leads.
#include "server/health/health_judge.h"

#include <gtest/gtest.h>

#include <deque>
#include <set>

namespace raftkv::server {
namespace {

using namespace std::chrono_literals;
using enum HealthState;
using enum HealthCause;

class HealthJudgeTest : public testing::Test {
 protected:
  static constexpr Millis kTick = 100ms;
  static constexpr Millis kForEver = 1h;

  struct Judged {
    HealthJudge judge;
    HealthFacts facts;
    // It does one operation after the other.
    WorkKind kind = WorkKind::kLog;
    Millis takes{0};
    Millis age{0};
    bool computes = false;
    bool sends_notes = true;
    bool was_sick = false;
    int changes = 0;
  };

  HealthJudgeTest() { Begin(1s); }

  void Begin(Millis election_timeout) {
    members_.clear();
    for (uint64_t id = 1; id <= 3; ++id) {
      membership_.voters.insert(NodeId(id));
      members_.push_back({HealthJudge(NodeId(id), kTick, election_timeout),
                          {.membership = &membership_, .leader = NodeId(1)}});
    }
    Pass(15s);
  }

  Judged& At(uint64_t id) { return members_[id - 1]; }
  Health Of(uint64_t id) { return At(id).judge.health(); }

  void Delay(uint64_t id, Millis takes, WorkKind kind = WorkKind::kLog) {
    At(id).kind = kind;
    At(id).takes = takes;
  }

  void Tick(uint64_t id) {
    Judged& member = At(id);
    member.age = member.age + kTick < member.takes ? member.age + kTick : 0ms;
    member.facts.work = {.oldest = member.age};
    if (!member.computes) member.facts.work.blocked_in(member.kind) = member.age;
    const Health before = Of(id);
    for (const auto& [to, note] : member.judge.Tick(member.facts)) {
      if (lost_.contains({id, to.value()})) continue;
      At(to.value()).judge.OnHeard(NodeId(id));
      if (member.sends_notes) At(to.value()).judge.OnNote(NodeId(id), note);
    }
    if (Of(id).is_sick()) member.was_sick = true;
    if (Of(id) != before) ++member.changes;
  }

  void Pass(Millis time) {
    for (; time > 0ms; time -= kTick) {
      for (uint64_t id = 1; id <= 3; ++id) Tick(id);
    }
  }

  // The higher a follower's id, the longer its log.
  uint64_t SuccessorOf(uint64_t leader) {
    std::vector<raft::PeerStatus> followers;
    for (uint64_t id = 1; id <= 3; ++id) {
      if (id != leader) followers.push_back({.id = NodeId(id), .match = Index(id)});
    }
    return At(leader).judge.TakeSuccessor(followers).value();
  }

  Membership membership_;
  std::deque<Judged> members_;
  std::set<std::pair<uint64_t, uint64_t>> lost_;  // from, to
};

TEST_F(HealthJudgeTest, EachKindOfHangIsNamedAndEndsByItself) {
  for (const auto& [kind, cause] :
       {std::pair(WorkKind::kRead, kReadsHang), std::pair(WorkKind::kLog, kLogHangs),
        std::pair(WorkKind::kApply, kApplyHangs)}) {
    Delay(1, kForEver, kind);
    Pass(1400ms);
    EXPECT_EQ(Of(1), Health());
    EXPECT_EQ(SuccessorOf(1), 0u);
    Pass(100ms);
    EXPECT_EQ(Of(1), (Health{kStuck, cause}));
    EXPECT_EQ(SuccessorOf(1), 3u);
    Pass(30s);
    Delay(1, 0ms);
    Pass(2s);
    EXPECT_EQ(Of(1), Health());
  }
  EXPECT_EQ(At(1).changes, 9);  // stuck, slow, ok
}

TEST_F(HealthJudgeTest, ASlowMemberStaysSlowAndEachRelapseLastsLonger) {
  for (const Millis recovery : {2s, 4s, 8s, 16s, 16s}) {
    Delay(1, 700ms);
    Pass(3s);
    EXPECT_EQ(Of(1), (Health{kSlow, kLogSlow}));
    Pass(60s);
    Delay(1, 0ms);
    Pass(recovery - 500ms);
    EXPECT_TRUE(Of(1).is_sick());
    Pass(500ms);
    EXPECT_EQ(Of(1), Health());
  }
  EXPECT_EQ(At(1).changes, 10);
}

TEST_F(HealthJudgeTest, HiccupsAndLongComputationsAreNoIllness) {
  At(2).computes = true;
  Delay(2, kForEver, WorkKind::kApply);
  for (int i = 0; i < 20; ++i) {
    Delay(1, 1s);
    Pass(1s);
    Delay(1, 0ms);
    Pass(5s);
  }
  EXPECT_EQ(At(1).changes + At(2).changes, 0);
}

TEST_F(HealthJudgeTest, NobodyIsSickIfAllAreAboutAsSlow) {
  for (const Millis takes : {400ms, 700ms, 3000ms, kForEver}) {
    Delay(1, 2 * takes);
    Pass(300ms);
    Delay(2, takes);
    Delay(3, takes);
    Pass(60s);
    for (uint64_t id = 1; id <= 3; ++id) {
      EXPECT_EQ(Of(id).state, kDegraded);
      Delay(id, 0ms);
    }
    Pass(20s);
  }
  for (const Judged& member : members_) EXPECT_FALSE(member.was_sick);
}

TEST_F(HealthJudgeTest, AHangStandsOutAmongSlowMembers) {
  for (uint64_t id = 1; id <= 3; ++id) Delay(id, 700ms);
  Pass(10s);
  Delay(1, kForEver);
  Pass(3s);
  EXPECT_TRUE(Of(1).is_stuck());
}

TEST_F(HealthJudgeTest, WithOneMemberDownOnlyHangingReadsAreAReasonToLeave) {
  lost_ = {{3, 1}, {3, 2}};
  Delay(1, kForEver);
  Pass(10s);
  EXPECT_EQ(Of(1), (Health{kDegraded, kLogHangs}));
  Delay(1, kForEver, WorkKind::kRead);
  Pass(3s);
  EXPECT_EQ(SuccessorOf(1), 2u);
}

TEST_F(HealthJudgeTest, CommitsWithoutTheLeadersDiskOutweighTheOthersTroubles) {
  Delay(3, kForEver, WorkKind::kRead);
  Pass(5s);
  At(2).computes = true;
  Delay(2, 1200ms, WorkKind::kApply);
  Delay(1, kForEver);
  At(1).facts.commit = Index(1);
  Pass(1500ms);
  EXPECT_EQ(SuccessorOf(1), 2u);
}

TEST_F(HealthJudgeTest, ASoleVoterKeepsItsClients) {
  membership_.voters = {NodeId(1)};
  membership_.learners = {NodeId(2), NodeId(3)};
  Delay(1, kForEver, WorkKind::kRead);
  Pass(10s);
  EXPECT_EQ(Of(1), (Health{kDegraded, kReadsHang}));
}

TEST_F(HealthJudgeTest, AFailedHandOverIsTriedLaterWithAnotherMember) {
  Delay(1, kForEver);
  Pass(2s);
  EXPECT_EQ(SuccessorOf(1), 3u);
  Pass(2s);
  EXPECT_EQ(SuccessorOf(1), 0u);
  Pass(1s);
  EXPECT_EQ(SuccessorOf(1), 2u);
}

TEST_F(HealthJudgeTest, ALoadThatSlowsEveryLeaderDoesNotSendLeadershipRound) {
  uint64_t leader = 1;
  for (const uint64_t next : {3, 2, 0}) {
    for (Judged& member : members_) member.facts.leader = NodeId(leader);
    Delay(leader, 700ms);
    Pass(5s);
    EXPECT_EQ(SuccessorOf(leader), next);
    Delay(std::exchange(leader, next), 0ms);
  }
}

TEST_F(HealthJudgeTest, AMemberThatCatchesUpMayTakeLongForEachBatch) {
  At(1).facts.commit = Index(1000);
  At(2).facts.installs_snapshot = true;
  Pass(1s);
  At(2).facts.installs_snapshot = false;
  Delay(2, 3s, WorkKind::kApply);
  Pass(60s);
  EXPECT_EQ(At(2).changes, 0);
  At(2).facts.applied = Index(1000);
  Pass(6s);
  EXPECT_TRUE(Of(2).is_stuck());
}

TEST_F(HealthJudgeTest, ASlowMemberDoesNotRecoverByCatchingUp) {
  At(1).facts.commit = Index(1000);
  Delay(2, 600ms);
  Pass(10s);
  ASSERT_EQ(Of(2).state, kSlow);
  At(2).facts.installs_snapshot = true;
  Pass(1s);
  At(2).facts.installs_snapshot = false;
  Pass(30s);
  EXPECT_EQ(Of(2).state, kSlow);
  EXPECT_EQ(At(2).changes, 1);
  Delay(2, 0ms);
  Pass(3s);
  EXPECT_EQ(Of(2), Health()) << "it has not caught up yet, but its disk is well";
}

TEST_F(HealthJudgeTest, OlderVersionsAreBetterIfTheyCommitWithoutThisDisk) {
  At(2).sends_notes = At(3).sends_notes = false;
  Delay(1, kForEver);
  Pass(5s);
  EXPECT_EQ(Of(1).state, kDegraded);
  At(1).facts.commit = Index(1);
  Pass(kTick);
  EXPECT_EQ(SuccessorOf(1), 3u);
}

TEST_F(HealthJudgeTest, BothDirectionsOfTheLinkToTheLeaderCount) {
  lost_ = {{2, 1}};
  Pass(2200ms);
  EXPECT_EQ(Of(2), (Health{kStuck, kUnheardByLeader}));
  lost_ = {{1, 2}};
  Pass(2200ms);
  EXPECT_EQ(Of(2), (Health{kStuck, kLeaderUnheard}));
  lost_ = {{3, 2}};
  Pass(2200ms);
  EXPECT_EQ(Of(2), Health());
  EXPECT_EQ(At(2).judge.UnheardMembers(), std::vector{NodeId(3)});
  EXPECT_EQ(At(1).changes + At(3).changes, 0);
}

TEST_F(HealthJudgeTest, ADeafLeaderDoesNotMakeItsFollowersSick) {
  lost_ = {{2, 1}, {3, 1}};
  Pass(3s);
  At(2).facts.leader = NodeId();
  Pass(3s);
  EXPECT_EQ(At(2).changes + At(3).changes, 0);
}

TEST_F(HealthJudgeTest, AnElectionIsNoIllnessButAMissingMajorityIs) {
  lost_ = {{1, 2}, {1, 3}};
  At(2).facts.leader = At(3).facts.leader = NodeId();
  Pass(10s);
  EXPECT_EQ(At(2).changes, 0);
  lost_.insert({3, 2});
  Pass(2500ms);
  EXPECT_EQ(Of(2), (Health{kCutOff, kMajorityUnheard}));
}

TEST_F(HealthJudgeTest, OnlyALongerElectionTimeoutChangesTheLimits) {
  for (const auto& [election, hang] : {std::pair(200ms, 1500ms), std::pair(4000ms, 6000ms)}) {
    Begin(election);
    Delay(1, kForEver);
    Pass(hang - kTick);
    EXPECT_EQ(Of(1), Health());
    Pass(kTick);
    EXPECT_TRUE(Of(1).is_stuck());
  }
}

}  // namespace
}  // namespace raftkv::server
