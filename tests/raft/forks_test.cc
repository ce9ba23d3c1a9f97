// Logs that have forked, because members came back from old copies.
#include <gtest/gtest.h>

#include "raft/core.h"
#include "raft/sim_node.h"

namespace raftkv::raft {
namespace {

Lineage Founded() { return Lineage().With({Index(1), Term(1), 11}); }
Lineage Kept() { return Founded().With({Index(5), Term(3), 33}); }

// Node 1 of three has committed the entries up to 9 of Kept().
class ForksTest : public testing::Test {
 protected:
  PersistentState State() const {
    const LogPosition end{Index(9), Term(3)};
    return {.hard_state = {end.term, NodeId(), end.index},
            .membership = members_,
            .first = end.index + 1,
            .last = end.index,
            .before_first = end,
            .applied = end,
            .lineage = Kept()};
  }
  Output Hear(uint64_t from, const Lineage& lineage, MessageBody body = Heartbeat{}) {
    core_.Step({NodeId(from),
                NodeId(1),
                lineage.last().term,
                std::move(body),
                lineage.last().id,
                {lineage, Index(20)}});
    return core_.TakeOutput();
  }
  bool TakesSnapshot(Term term) {
    core_.Step({NodeId(2), NodeId(1), term, InstallSnapshot{{{Index(20), term}, members_, 1}}});
    return core_.installing().has_value();
  }
  void ExpectContradiction(const Lineage& other) {
    const Output output = Hear(2, other);
    EXPECT_TRUE(output.contradiction && output.send.empty());
    EXPECT_TRUE(core_.is_contradicted());
    EXPECT_EQ(core_.term(), Term(3));
    EXPECT_FALSE(core_.ReadIndex().ok());
    EXPECT_FALSE(TakesSnapshot(other.last().term));
  }

  const Membership members_{.voters = {NodeId(1), NodeId(2), NodeId(3)}};
  SimDisk disk_{members_};
  Core core_{{.id = NodeId(1), .random = 1}, State(), disk_, Rng(1)};
};

TEST_F(ForksTest, EqualTermsAndIndexesDoNotHideAFork) {
  ExpectContradiction(Founded().With({Index(5), Term(3), 34}));
}

TEST_F(ForksTest, ALaterTermDoesNotHideAFork) {
  ExpectContradiction(Kept().With({Index(9), Term(4), 44}));
}

TEST_F(ForksTest, TheOtherSidesLeaderIsNotDeposed) {
  ExpectContradiction(Founded().With({Index(3), Term(2), 22}));
}

TEST_F(ForksTest, ADeposedLeaderOfTheSameLogLearnsTheTerm) {
  core_.Step({NodeId(2), NodeId(1), Term(1), Heartbeat{}, 11, {Founded(), Index(4)}});
  EXPECT_EQ(core_.TakeOutput().send.at(0).term, Term(3));
  EXPECT_FALSE(core_.is_contradicted());
}

TEST_F(ForksTest, AnOldCopyOutbidsTheStartThatTheLeaderHasLastHeardOf) {
  const Output output = Hear(2, Kept(), Heartbeat{.heard_run = 500});
  EXPECT_GT(std::get<HeartbeatResponse>(output.send.at(0).body).run, 500u);
}

TEST_F(ForksTest, ASnapshotIsTakenOnlyAfterTheLineage) {
  const Lineage next = Kept().With({Index(10), Term(4), 44});
  EXPECT_FALSE(TakesSnapshot(Term(4)));
  core_.Step({NodeId(2), NodeId(1), Term(4), Heartbeat{}, 44});
  EXPECT_TRUE(std::get<HeartbeatResponse>(core_.TakeOutput().send.at(0).body).wants_lineage);
  EXPECT_FALSE(TakesSnapshot(Term(4)));
  Hear(2, next);
  EXPECT_TRUE(TakesSnapshot(Term(4)));
  EXPECT_EQ(core_.TakeOutput().append.value_or(AppendTask()).lineage, next);
}

TEST_F(ForksTest, OnlyALeaderWithTheCommittedEntriesEndsAContradiction) {
  Hear(2, Kept().With({Index(9), Term(4), 44}));
  core_.Step({NodeId(3), NodeId(1), Term(5), Heartbeat{}});  // without a lineage
  EXPECT_TRUE(core_.is_contradicted());
  Hear(3, Kept().With({Index(10), Term(6), 66}));
  EXPECT_FALSE(core_.is_contradicted());
}

TEST_F(ForksTest, TheSideWithALeaderGoesOn) {
  Hear(3, Kept());
  EXPECT_TRUE(Hear(2, Kept().With({Index(9), Term(4), 44})).contradiction);
  EXPECT_FALSE(core_.is_contradicted());
  EXPECT_EQ(core_.leader(), NodeId(3));
}

TEST_F(ForksTest, TheOtherSideGetsNoVote) {
  EXPECT_TRUE(Hear(2, Kept().With({Index(9), Term(4), 44}),
                   VoteRequest{.pre_vote = true, .last = {Index(20), Term(4)}})
                  .send.empty());
}

TEST(LineageTest, ForgetsOldTermsAndThenClaimsNothingAboutThem) {
  Lineage lineage;
  for (uint64_t i = 1; i <= 300; ++i) lineage = lineage.With({Index(10 * i), Term(i), i});
  EXPECT_EQ(lineage.periods().size(), Lineage::kPeriodsMax);
  EXPECT_FALSE(DifferAt(lineage, Kept(), Index(15)));
  EXPECT_EQ(Lineage::Decode(lineage.Encode()), lineage);
  EXPECT_FALSE(Lineage::Decode(lineage.Encode().substr(0, 20)));
}

TEST(LineageTest, DropsWhatAnOlderVersionHasLeftOutOfDate) {
  EXPECT_EQ(Kept().FittedTo({Index(30), Term(7)}, {}), Lineage().With({Index(30), Term(7), 0}));
  const std::vector<TermRun> terms{{Index(3), Term(1)}, {Index(5), Term(4)}};
  EXPECT_EQ(Kept().FittedTo({Index(2), Term(1)}, terms), Founded().With({Index(5), Term(4), 0}));
}

}  // namespace
}  // namespace raftkv::raft
