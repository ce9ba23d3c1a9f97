// Which changes of sites a leader lets through, and that roles outlast healing, recovery and restores.

#include "server/replica/site_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "datadir/member_roles.h"
#include "server/replica/commit_times.h"
#include "store/records/command.h"

namespace raftkv::server {
namespace {

using datadir::ReturningRoles;
using ::testing::HasSubstr;

std::vector<std::string> UrlsAt(uint64_t machine) {
  return {"http://10.0.0." + std::to_string(machine) + ":2380"};
}

std::set<NodeId> Nodes(std::initializer_list<uint64_t> numbers) {
  std::set<NodeId> ids;
  for (const uint64_t number : numbers) ids.insert(NodeId(number));
  return ids;
}

ClusterView AllWell(const Membership& members) { return {members, members.All(), members.All()}; }

// 1 to 3 vote, and 4 to 6 are learners.
Membership SixMembers(const std::string& first_site = "east",
                      const std::string& second_site = "west") {
  Membership members{.voters = Nodes({1, 2, 3}), .learners = Nodes({4, 5, 6})};
  for (uint64_t i = 1; i <= 6; ++i)
    members.info[NodeId(i)] = {UrlsAt(i), false, i <= 3 ? first_site : second_site};
  return members;
}

// The member on machine N comes back as N + `offset`.
Membership HealAll(Membership members, std::initializer_list<uint64_t> machines,
                   uint64_t offset = 10) {
  for (const uint64_t machine : machines) {
    ClusterView view = AllWell(members);
    view.active = members.voters;
    members = HealMember(view, {UrlsAt(machine), NodeId(machine + offset), /*was_left_out=*/true})
                  .value();
    if (const NodeId due = LearnerToPromote(AllWell(members)); !due.none())
      members = PromoteMember(AllWell(members), due).value();
  }
  return members;
}

TEST(SiteRulesTest, ASwitchExchangesTheRolesAndMayBeRepeated) {
  const Membership west = SwitchSites(AllWell(SixMembers()), {{"west"}}).value();
  EXPECT_EQ(west.voters, Nodes({4, 5, 6}));
  EXPECT_TRUE(west.IsStandby(NodeId(1)));
  ClusterView later = AllWell(west);
  later.active.erase(NodeId(6));
  EXPECT_EQ(SwitchSites(later, {{"west"}}).value(), west);
  EXPECT_EQ(SwitchSites(AllWell(west), {{"east"}}).value(), SixMembers());
  EXPECT_EQ(SwitchSites(AllWell(west), {{"east", "west"}})->voters.size(), 6u);
}

TEST(SiteRulesTest, ASwitchNeedsAllMembersOrWithForceAMajority) {
  ClusterView view = AllWell(SixMembers());
  view.unfit = Nodes({6});
  const Status refused = SwitchSites(view, {{"west"}, false, {{NodeId(6), "n6"}}}).status();
  EXPECT_EQ(refused.code(), Code::kFailedPrecondition);
  EXPECT_THAT(refused.message(), HasSubstr("n6 is unhealthy"));

  const Membership forced = SwitchSites(view, {{"west"}, /*is_forced=*/true}).value();
  EXPECT_EQ(forced.voters, Nodes({4, 5}));
  EXPECT_EQ(LearnerToPromote(AllWell(forced)), NodeId(6));

  view.caught_up.erase(NodeId(5));
  EXPECT_THAT(SwitchSites(view, {{"west"}, true}).status().message(),
              HasSubstr("Without a majority"));
}

TEST(SiteRulesTest, MistakesAreRefused) {
  ClusterView view = AllWell(SixMembers());
  EXPECT_EQ(SwitchSites(view, {{"north"}}).status().code(), Code::kNotFound);
  EXPECT_EQ(SwitchSites(view, {}).status().code(), Code::kInvalidArgument);
  for (const std::string& name : {std::string("a,b"), std::string("a\n"), std::string(65, 'a')})
    EXPECT_EQ(SetSite(view, Nodes({1}), name).status().code(), Code::kInvalidArgument) << name;
  EXPECT_EQ(SetSite(view, Nodes({9}), "east").status(), ErrMemberNotFound());
  EXPECT_THAT(SwitchSites(AllWell(SixMembers("")), {{"west"}}).status().message(),
              HasSubstr("has no site"));
  EXPECT_THAT(
      AddToSite(AllWell(SixMembers("")), {NodeId(7), UrlsAt(7), "east"}, 3).status().message(),
      HasSubstr("no site yet"));
}

TEST(SiteRulesTest, ANewMemberGetsTheRoleAndPriorityOfItsSiteBesideThreeStandbys) {
  const ClusterView view =
      AllWell(PreferLeaders(AllWell(SixMembers()), {Nodes({1}), Nodes({1, 2, 3})}).value());
  EXPECT_EQ(view.membership.InfoOf(NodeId(1)).leader_priority, 2);
  const Membership east = AddToSite(view, {NodeId(7), UrlsAt(7), "east"}, 1).value();
  EXPECT_EQ(east.InfoOf(NodeId(7)), (MemberInfo{UrlsAt(7), true, "east", 1}));
  EXPECT_TRUE(AddToSite(AllWell(east), {NodeId(8), UrlsAt(8), "west"}, 1)->IsStandby(NodeId(8)));
  EXPECT_EQ(AddMember(AllWell(east), NodeId(8), UrlsAt(8), false, 1).status(),
            ErrTooManyLearners());
}

TEST(SiteRulesTest, AHealedMemberKeepsItsPlacement) {
  const ClusterView view = AllWell(PreferLeaders(AllWell(SixMembers()), {Nodes({1, 4})}).value());
  EXPECT_EQ(ReplaceInPlace(view, NodeId(1), NodeId(11))->InfoOf(NodeId(11)),
            (MemberInfo{UrlsAt(1), true, "east", 1}));
  EXPECT_EQ(ReplaceInPlace(view, NodeId(4), NodeId(14))->InfoOf(NodeId(14)),
            (MemberInfo{UrlsAt(4), false, "west", 1}));
}

TEST(SiteRulesTest, AfterATakeoverTheLostSiteComesBackAsTheStandby) {
  const Membership alone =
      datadir::AloneIn(SixMembers(), NodeId(5), UrlsAt(5), ReturningRoles::kSurvivorsSiteVotes);
  const Membership whole = HealAll(alone, {1, 4, 2, 6, 3});
  EXPECT_EQ(whole.voters, Nodes({5, 14, 16}));
  EXPECT_EQ(whole.MembersAt("east"), Nodes({11, 12, 13}));
  EXPECT_TRUE(AdmitInPlace(AllWell(alone), UrlsAt(1), NodeId(11))->IsStandby(NodeId(11)));
  EXPECT_TRUE(AddMember(AllWell(alone), NodeId(11), UrlsAt(1), false, 3)->IsStandby(NodeId(11)));

  const Membership back =
      datadir::AloneIn(whole, NodeId(11), UrlsAt(1), ReturningRoles::kSurvivorsSiteVotes);
  EXPECT_EQ(HealAll(back, {2, 3, 4, 5, 6}, 20).voters, Nodes({11, 22, 23}));
}

TEST(SiteRulesTest, AMemberThatComesBackAfterASwitchHasTheNewRoleOfItsSite) {
  const Membership alone =
      datadir::AloneIn(SixMembers(), NodeId(5), UrlsAt(5), ReturningRoles::kSurvivorsSiteVotes);
  const Membership east = SwitchSites(AllWell(HealAll(alone, {1, 2})), {{"east"}}).value();
  EXPECT_EQ(HealAll(east, {3, 4, 6}).voters, Nodes({11, 12, 13}));
}

TEST(SiteRulesTest, WithoutSitesLearnersComeBackAsLearners) {
  const Membership alone =
      datadir::AloneIn(SixMembers("", ""), NodeId(4), UrlsAt(4), ReturningRoles::kAsBefore);
  const Membership whole = HealAll(alone, {1, 2, 3, 5, 6});
  EXPECT_EQ(whole.learners, Nodes({15, 16}));
  EXPECT_FALSE(whole.HasPlacements());
}

// Member N + 20 is called nN, and runs on machine N + `moved_by`.
Membership RestoreOn(std::initializer_list<uint64_t> machines, const Membership& former,
                     uint64_t moved_by = 0, uint32_t level = store::kFeatureLevel) {
  std::vector<datadir::RestoredMember> members;
  std::vector<etcdserverpb::Member> published;
  for (const uint64_t machine : machines) {
    members.push_back(
        {NodeId(machine + 20), "n" + std::to_string(machine), UrlsAt(machine + moved_by)});
    published.emplace_back().set_id(machine);
    published.back().set_name(members.back().name);
    published.back().set_feature_level(level);
  }
  return datadir::RestoredMembership(members, former, published);
}

TEST(SiteRulesTest, ARestoreFindsTheRolesByAddressOrName) {
  for (const uint64_t moved_by : {0, 100}) {
    const Membership restored = RestoreOn({1, 2, 3, 4, 5, 6}, SixMembers(), moved_by);
    EXPECT_EQ(restored.voters, Nodes({21, 22, 23}));
    EXPECT_EQ(restored.MembersAt("west"), Nodes({24, 25, 26}));
  }
  EXPECT_EQ(RestoreOn({4, 5, 6}, SixMembers()).voters, Nodes({24, 25, 26}));
  EXPECT_EQ(RestoreOn({4, 5, 7}, SixMembers()).voters, Nodes({24, 25, 27}));
  EXPECT_EQ(RestoreOn({4, 5, 6, 7, 8, 9}, SixMembers()).voters, Nodes({27, 28, 29}));
  EXPECT_EQ(RestoreOn({1, 4}, SixMembers("", "")).learners, Nodes({24}));
  EXPECT_EQ(RestoreOn({1, 4}, SixMembers("", ""), 100).voters, Nodes({21, 24}));
  EXPECT_EQ(RestoreOn({1, 4}, SixMembers("", ""), 0, /*level=*/7).voters, Nodes({21, 24}));
}

TEST(SiteRulesTest, MembersThatARestoreLeavesOutComeBackAtTheirSites) {
  const Membership whole = HealAll(RestoreOn({1, 2, 4}, SixMembers()), {3, 5, 6});
  EXPECT_EQ(whole.voters, Nodes({13, 21, 22}));
  EXPECT_EQ(whole.MembersAt("west"), Nodes({15, 16, 24}));
  const Membership turned = HealAll(RestoreOn({4, 5}, SixMembers()), {1, 6});
  EXPECT_EQ(turned.voters, Nodes({16, 24, 25}));
  EXPECT_EQ(turned.MembersAt("east"), Nodes({11}));
  EXPECT_EQ(RestoreOn({1, 2}, SixMembers(), /*moved_by=*/100).removed, Nodes({}))
      << "a copy elsewhere has nothing to do with those machines";
}

TEST(SiteRulesTest, MembersThatVoteAlreadyMustBeReadyToo) {
  Membership members = SixMembers();
  members.voters.merge(members.learners);
  ClusterView view = AllWell(members);
  view.caught_up = Nodes({1, 2, 3, 4});
  EXPECT_THAT(SwitchSites(view, {{"west"}}).status().message(), HasSubstr("has not caught up"));
  EXPECT_EQ(SwitchSites(view, {{"east"}})->voters, Nodes({1, 2, 3}));
}

TEST(SiteRulesTest, AMemberThatHasJustFailedCountsAsDown) {
  const SiteSwitch request{.sites = {"west"}, .is_forced = true};
  ClusterView view = AllWell(SixMembers());
  view.active = Nodes({1, 2, 3, 4});
  EXPECT_THAT(SwitchSites(view, request).status().message(), HasSubstr("Without a majority"));
}

TEST(CommitTimesTest, ALagIsNeverUnderstated) {
  CommitTimes times;
  for (uint64_t tick = 1; tick <= 5000; ++tick) times.OnTick(Index(10 * tick), Index());
  EXPECT_EQ(times.TicksBehind(Index(50'000)), 0u);
  EXPECT_EQ(times.TicksBehind(Index(49'975)), 3u);
  EXPECT_EQ(times.TicksBehind(Index()), 5000u);
  for (uint64_t tick = 1; tick <= 5000; tick += 7)
    EXPECT_GE(times.TicksBehind(Index(10 * tick)), 5000 - tick);
  for (int idle = 0; idle < 100; ++idle) times.OnTick(Index(50'000), Index(50'000));
  EXPECT_EQ(times.TicksBehind(Index(50'000)), 0u);
}

}  // namespace
}  // namespace raftkv::server
