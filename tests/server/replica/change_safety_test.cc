// The one rule for changes of members: what is refused, what is asked about, and what has to wait.

#include "server/replica/change_safety.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

using ::testing::HasSubstr;

std::vector<std::string> PeerUrls(uint64_t id) { return {"http://n" + std::to_string(id) + ":1"}; }

// Members 1..voters vote, and the last `down` of them don't respond.
ClusterView Cluster(uint64_t voters, uint64_t down = 0) {
  ClusterView view;
  for (uint64_t i = 1; i <= voters; ++i) {
    view.membership.voters.insert(NodeId(i));
    view.membership.info[NodeId(i)].peer_urls = PeerUrls(i);
    if (i + down <= voters) view.active.insert(NodeId(i));
  }
  return view;
}

Status Removing(const ClusterView& view, uint64_t id, const ChangeTerms& terms = {}) {
  return JudgeChange(view, RemoveMember(view, NodeId(id)).value(), terms);
}

const ChangeTerms kAsking{.is_preview = true};

TEST(ChangeSafetyTest, ARemovalThatLosesTheQuorumIsRefusedForEveryClient) {
  for (const ChangeTerms& terms : {ChangeTerms(), kAsking}) {
    EXPECT_EQ(Removing(Cluster(3, 1), 2, terms), ErrNotEnoughStarted());
    EXPECT_EQ(Removing(Cluster(1), 1, terms), ErrNotEnoughStarted());
    EXPECT_TRUE(Removing(Cluster(3, 1), 3, terms).ok());
  }
}

TEST(ChangeSafetyTest, ALearnerIsNobodysQuorum) {
  ClusterView view = Cluster(3, 1);
  view.membership.learners.insert(NodeId(4));
  EXPECT_TRUE(Removing(view, 4, kAsking).ok());
}

TEST(ChangeSafetyTest, MembersThatAreStuckOrHaveNotRespondedYetDoNotCount) {
  ClusterView view = Cluster(3, 1);
  view.awaited = {NodeId(3)};
  EXPECT_EQ(Removing(view, 2), ErrNotEnoughStarted());
  EXPECT_EQ(Removing(view, 3, kAsking).code(), kLessSafe) << "it may be alive";
  view = Cluster(3);
  view.stuck = {NodeId(3)};
  EXPECT_EQ(Removing(view, 2), ErrNotEnoughStarted());
}

TEST(ChangeSafetyTest, APromotionNeedsAQuorumOfTheNewVoters) {
  ClusterView view = Cluster(3, 2);
  view.membership.learners = view.caught_up = {NodeId(4)};
  view.active.insert(NodeId(4));
  EXPECT_EQ(JudgeChange(view, PromoteMember(view, NodeId(4)).value()), ErrUnhealthy());
}

TEST(ChangeSafetyTest, ItIsLessSafeToSurviveFewerFailuresOrToKeepOneCopy) {
  for (const uint64_t voters : {2, 3, 5}) {
    EXPECT_EQ(Removing(Cluster(voters), 2, kAsking).code(), kLessSafe) << voters;
    EXPECT_TRUE(Removing(Cluster(voters), 2).ok()) << "other clients can't be asked";
  }
  EXPECT_TRUE(Removing(Cluster(4), 2, kAsking).ok());
}

TEST(ChangeSafetyTest, ADamagedMemberIsLostAlready) {
  const ChangeTerms terms{.is_preview = true, .damaged = {NodeId(2)}};
  EXPECT_TRUE(Removing(Cluster(3), 2, terms).ok());
  EXPECT_TRUE(Removing(Cluster(2), 2, terms).ok());
  EXPECT_THAT(Removing(Cluster(5), 3, terms).message(), HasSubstr("2 (damaged)"));
}

TEST(ChangeSafetyTest, TheVerdictShowsTheVotersBeforeAndAfter) {
  const ChangeTerms terms{.is_preview = true, .names = {{NodeId(1), "n1"}, {NodeId(2), "n2"}}};
  EXPECT_EQ(Removing(Cluster(2), 2, terms).message(),
            "Voters now:        n1, n2; one failure stops the cluster\n"
            "Voters afterwards: n1; no other voter has the data");
}

TEST(ChangeSafetyTest, AVoterThatKeepsNoneOfItsUrlsCountsAsDown) {
  const auto moving = [](const ClusterView& view, const std::vector<std::string>& urls) {
    return JudgeChange(view, UpdateMember(view, NodeId(1), urls).value(), kAsking);
  };
  EXPECT_EQ(moving(Cluster(3, 1), PeerUrls(9)), ErrNotEnoughStarted());
  EXPECT_EQ(moving(Cluster(3), PeerUrls(9)).code(), kLessSafe);
  EXPECT_TRUE(moving(Cluster(3, 1), {PeerUrls(9)[0], PeerUrls(1)[0]}).ok());
  EXPECT_TRUE(moving(Cluster(2), {"https://n1:1"}).ok()) << "the switch to TLS";
  EXPECT_TRUE(moving(Cluster(1), PeerUrls(9)).ok()) << "nobody has to reach it";
}

TEST(ChangeSafetyTest, RunningMembersHealInTurnsButDoNotWaitForANewcomer) {
  ClusterView view = Cluster(3);
  view.membership = AddMember(view, NodeId(4), PeerUrls(4), /*learner=*/false, 3).value();
  const auto heal = [&view](uint64_t id) {
    const Membership target =
        HealMember(view, {PeerUrls(id), NodeId(10 + id), false, {}, NodeId(id)}).value();
    const Status verdict = JudgeChange(view, target, {.can_wait = NodeId(id)});
    if (verdict.ok()) view.membership = target;
    return verdict;
  };
  ASSERT_TRUE(heal(2).ok());
  view.active.insert(NodeId(12));
  EXPECT_EQ(heal(3).code(), Code::kUnavailable) << "that would leave a single voter";
  view.caught_up = {NodeId(12)};
  view.membership = PromoteMember(view, NodeId(12)).value();
  EXPECT_TRUE(heal(3).ok());
}

}  // namespace
}  // namespace raftkv::server
