// Which member takes over after the loss of a site, and when none does.

#include "start/takeover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace raftkv::start {
namespace {

using ::testing::HasSubstr;

// 1 to 3 are at the lost site, and 4 to 6 at its standby.
class TakeoverPlanTest : public ::testing::Test {
 protected:
  TakeoverPlanTest() {
    for (uint64_t i = 1; i <= 6; ++i) {
      (i <= 3 ? members_.voters : members_.learners).insert(NodeId(i));
      members_.info[NodeId(i)] = {{"u" + std::to_string(i)}, false, i <= 3 ? "east" : "west"};
    }
  }

  Peer& Runs(uint64_t id, uint64_t last, uint64_t term = 2) {
    Standing standing{"n" + std::to_string(id), NodeId(id), members_.InfoOf(NodeId(id)).peer_urls,
                      FoundedHistory(ClusterId(7), {{NodeId(1), 50}})};
    standing.last = {Index(last), Term(term)};
    return running_[id] = {standing.peer_urls.front(), standing};
  }

  StatusOr<TakeoverPlan> PlanAt(uint64_t id) const {
    std::vector<Peer> others;
    for (const auto& [other, peer] : running_) {
      if (other != id) others.push_back(peer);
    }
    return PlanTakeover(running_.at(id).standing.value_or(Standing()), members_, others,
                        /*has_backup=*/false);
  }

  Membership members_;
  std::map<uint64_t, Peer> running_;
};

TEST_F(TakeoverPlanTest, EveryMemberChoosesTheSameOneWithTheNewestLog) {
  Runs(4, 30, /*term=*/1);
  Runs(5, 20);
  Runs(6, 20);
  for (const uint64_t asked : {4, 5, 6}) EXPECT_EQ(PlanAt(asked)->nominee.name, "n5");
  EXPECT_THAT(PlanAt(4)->description, HasSubstr("Writes that it lacks will be lost"));
}

TEST_F(TakeoverPlanTest, ASilentStandbyIsNamed) {
  Runs(4, 20);
  Runs(5, 20);
  EXPECT_THAT(PlanAt(4)->description, HasSubstr("may have newer writes: u6\n"));
}

TEST_F(TakeoverPlanTest, OnlyThePlanThatWasShownIsCarriedOut) {
  Runs(4, 20);
  Runs(5, 30);
  const TakeoverPlan shown = PlanAt(4).value();
  Runs(6, 20);
  const TakeoverPlan with_all = PlanAt(4).value();
  EXPECT_TRUE(CheckIsAsShown(shown, with_all).ok());
  EXPECT_FALSE(CheckIsAsShown(with_all, shown).ok());
  running_.erase(5);
  EXPECT_FALSE(CheckIsAsShown(shown, PlanAt(4).value()).ok());
}

TEST_F(TakeoverPlanTest, ItRefusesWhileTheActiveSiteWorksOrHasNewerWrites) {
  Runs(4, 20);
  Runs(1, 21);
  EXPECT_THAT(PlanAt(4).status().message(), HasSubstr("the survivor n1 (u1) has newer writes"));
  Runs(1, 20).members = {{NodeId(1)}};
  EXPECT_THAT(PlanAt(4).status().message(), HasSubstr("use raftkvctl site switch"));
}

TEST_F(TakeoverPlanTest, ADamagedMemberOrOneWithoutASiteDoesNotTakeOver) {
  Standing damaged = Runs(4, 20).standing.value_or(Standing());
  damaged.is_damaged = true;
  running_[4].standing = damaged;
  EXPECT_THAT(PlanAt(4).status().message(), HasSubstr("no intact member"));
  Runs(5, 20);
  EXPECT_EQ(PlanAt(4)->nominee.name, "n5");
  members_.info[NodeId(5)].site.clear();
  EXPECT_THAT(PlanAt(5).status().message(), HasSubstr("n5 has no site"));
}

}  // namespace
}  // namespace raftkv::start
