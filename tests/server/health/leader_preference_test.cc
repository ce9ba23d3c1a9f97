// When a leader hands over to a preferred member, with time driven by hand.

#include "server/health/leader_preference.h"

#include <gtest/gtest.h>

#include <set>

namespace raftkv::server {
namespace {

// Member 1 is the one under test. 3 is preferred most, then 2. One tick is a second.
class LeaderPreferenceTest : public ::testing::Test {
 protected:
  LeaderPreferenceTest() {
    for (uint8_t id = 1; id <= 3; ++id) {
      members_.voters.insert(NodeId(id));
      members_.info[NodeId(id)].leader_priority = id - 1;
    }
  }

  void Follow(uint64_t leader, int seconds) {
    for (int i = 0; i < seconds; ++i)
      preference_.Tick(members_, NodeId(leader),
                       [this](NodeId id) { return !unfit_.contains(id.value()); });
  }

  // Leads until it hands over, for `limit` seconds at most. Returns to whom, and after how many seconds.
  std::pair<uint64_t, int> Lead(int limit = 10'000) {
    for (int second = 0; second < limit; ++second) {
      Follow(1, 1);
      const NodeId to =
          preference_.TakeSuccessor(members_, [this](NodeId) { return are_caught_up_; });
      if (!to.none()) return {to.value(), second};
    }
    return {0, limit};
  }

  Membership members_;
  std::set<uint64_t> unfit_;
  bool are_caught_up_ = true;
  LeaderPreference preference_{NodeId(1), {.tick = Millis(1000), .unit = Millis(1000)}};
};

using HandOver = std::pair<uint64_t, int>;

TEST_F(LeaderPreferenceTest, ItWaitsUntilTheBestMemberHasLongBeenFit) {
  EXPECT_EQ(Lead(), HandOver(3, 15));
}

TEST_F(LeaderPreferenceTest, ATieBreakerThatWinsHandsOverAtOnce) {
  Follow(3, 1000);
  unfit_ = {3};
  Follow(0, 2);
  EXPECT_EQ(Lead(), HandOver(2, 0));
}

TEST_F(LeaderPreferenceTest, NobodyLeadsWhoIsUnfitBehindOrWithoutAVote) {
  unfit_ = {2, 3};
  EXPECT_EQ(Lead(100).first, 0u);
  unfit_ = {2};
  are_caught_up_ = false;
  EXPECT_EQ(Lead(100).first, 0u);
  are_caught_up_ = true;
  members_.learners.insert(members_.voters.extract(NodeId(3)));
  EXPECT_EQ(Lead(100).first, 0u);
}

TEST_F(LeaderPreferenceTest, EqualPrioritiesMoveNothing) {
  for (auto& [id, info] : members_.info) info.leader_priority = 5;
  EXPECT_EQ(Lead().first, 0u);
}

TEST_F(LeaderPreferenceTest, AMemberThatKeepsLosingLeadershipWaitsLongerEachTime) {
  unfit_ = {2};
  for (const int wait : {15, 30, 60, 120, 240, 480, 960, 1920, 3600, 3600}) {
    ASSERT_EQ(Lead(), HandOver(3, wait));
    Follow(3, 20);
  }
  Follow(3, 600);
  EXPECT_EQ(Lead(), HandOver(3, 15));
}

TEST_F(LeaderPreferenceTest, SoDoesOneThatNeverTakesOver) {
  unfit_ = {2};
  for (const int wait : {15, 14, 29, 59, 119}) ASSERT_EQ(Lead(), HandOver(3, wait));
}

TEST_F(LeaderPreferenceTest,
       AnOperatorsChoiceLastsUntilLeadershipIsLostOrThePreferenceIsStatedAgain) {
  Follow(3, 1000);
  preference_.OnAskedToLead();
  EXPECT_EQ(Lead().first, 0u);
  preference_.Reset();
  EXPECT_EQ(Lead(), HandOver(3, 0));

  preference_.OnAskedToLead();  // while it still leads
  EXPECT_EQ(Lead().first, 0u);
  Follow(2, 1000);
  EXPECT_EQ(Lead(), HandOver(3, 0));
}

TEST_F(LeaderPreferenceTest, ARequestThatCameToNothingIsForgotten) {
  Follow(2, 1000);
  preference_.OnAskedToLead();
  Follow(2, 10);
  EXPECT_EQ(Lead(), HandOver(3, 0));
}

}  // namespace
}  // namespace raftkv::server
