// What `raftkvctl recover` finds and offers, and when a running member doubts its cluster.

#include "start/assess.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "start/decide_doubt.h"
#include "start/decide_running.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// 1 to 3 are at the active site, and 4 to 6 at its standby.
class AssessTest : public ::testing::Test {
 protected:
  AssessTest() {
    for (uint64_t i = 1; i <= 6; ++i) {
      (i <= 3 ? members_.voters : members_.learners).insert(NodeId(i));
      members_.info[NodeId(i)] = {{"u" + std::to_string(i)}, false, i <= 3 ? "east" : "west"};
    }
  }

  Standing& Runs(uint64_t id, uint64_t last, uint64_t term = 2) {
    Standing standing{"n" + std::to_string(id), NodeId(id), members_.InfoOf(NodeId(id)).peer_urls,
                      FoundedHistory(ClusterId(7), {{NodeId(1), 50}})};
    standing.last = standing.last_write = {Index(last), Term(term)};
    standing.outline.commit = Index(last);
    standing.membership = members_;
    running_[id] = {standing.peer_urls.front()};
    return running_[id].standing.emplace(standing);
  }
  void Leads(uint64_t id, Standing* standing) {
    standing->leader = NodeId(id);
    for (const auto& [member, info] : standing->membership.info)
      running_[id].members.push_back(
          {member, "n" + std::to_string(member.value()), info.peer_urls});
  }

  std::vector<Peer> PeersOf(uint64_t id) const {
    std::vector<Peer> peers;
    for (uint64_t other = 1; other <= 6; ++other) {
      if (other == id) continue;
      peers.push_back(running_.contains(other) ? running_.at(other)
                                               : Peer{"u" + std::to_string(other)});
    }
    return peers;
  }
  StatusOr<raftkvpb::Situation> At(uint64_t id, const RecoverRequest& wish = {}) const {
    Survey survey{.nodes = PeersOf(id), .going_alone = going_alone_};
    survey.nodes.insert(survey.nodes.begin(), running_.at(id));
    return Assess(survey, wish);
  }
  // Returns the plan of a takeover, or why it is refused.
  std::string TakeoverAt(uint64_t id) const {
    RecoverRequest wish;
    wish.set_offers_only_going_on(true);
    wish.set_is_takeover(true);
    const auto situation = At(id, wish);
    if (!situation.ok()) return situation.status().message();
    std::string plan;
    for (const std::string& effect : situation->choices(0).effects()) plan += effect + "\n";
    return plan;
  }
  std::vector<std::string> ChoicesAt(uint64_t id) const {
    std::vector<std::string> names;
    const raftkvpb::Situation situation = At(id).value();
    for (const auto& choice : situation.choices())
      names.push_back(choice.name() + (choice.is_default() ? "!" : ""));
    return names;
  }

  Membership members_;
  std::map<uint64_t, Peer> running_;
  std::string going_alone_;
};

TEST_F(AssessTest, EveryMemberChoosesTheSameOneWithTheNewestLog) {
  Runs(4, 30, /*term=*/1);
  Runs(5, 20);
  Runs(6, 20);
  for (const uint64_t asked : {4, 5, 6}) {
    EXPECT_THAT(TakeoverAt(asked), HasSubstr("n5 has the newest log"));
    EXPECT_THAT(ChoicesAt(asked), ElementsAre("keep-n5!"));
  }
  EXPECT_THAT(TakeoverAt(4), HasSubstr("Writes that it lacks will be lost"));
}

TEST_F(AssessTest, ASilentStandbyIsNamedAndTheOthersMustStillRespond) {
  Runs(4, 20);
  Runs(5, 20);
  EXPECT_THAT(TakeoverAt(4), HasSubstr("may have newer writes: u6\n"));
  EXPECT_THAT(At(4)->choices(0).steps(0).peer_urls(), ElementsAre("u5"));
}

TEST_F(AssessTest, ATakeoverIsRefusedWhileTheActiveSiteWorksOrHasNewerWrites) {
  Runs(4, 20);
  Runs(1, 21);
  EXPECT_THAT(TakeoverAt(4), HasSubstr("the survivor n1 (u1) has newer writes"));
  EXPECT_THAT(ChoicesAt(4), ElementsAre("keep-n1!"));
  Leads(1, &Runs(1, 20));
  EXPECT_THAT(TakeoverAt(4), HasSubstr("use raftkvctl site switch"));
}

TEST_F(AssessTest, ADamagedMemberOrOneWithoutASiteDoesNotTakeOver) {
  Runs(4, 20).is_damaged = true;
  EXPECT_THAT(TakeoverAt(4), HasSubstr("no intact member"));
  Runs(5, 20);
  EXPECT_THAT(TakeoverAt(4), HasSubstr("n5 has the newest log"));
  Runs(5, 20).membership.info[NodeId(5)].site.clear();
  EXPECT_THAT(TakeoverAt(5), HasSubstr("n5 has no site"));
}

TEST_F(AssessTest, NobodyGoesOnWhileAnotherMemberRestartsToDoSo) {
  Runs(4, 20);
  Runs(5, 30);
  going_alone_ = "u5";
  EXPECT_THAT(TakeoverAt(4), HasSubstr("n5 has the newest log"));
  running_.erase(5);
  EXPECT_THAT(TakeoverAt(4), HasSubstr("the member at u5 has just begun to take over"));
  EXPECT_THAT(ChoicesAt(4), ElementsAre());
}

TEST_F(AssessTest, AMajorityThatIsElectingGetsTimeAndNoDefault) {
  Runs(1, 20);
  Runs(2, 20);
  EXPECT_TRUE(At(1)->is_busy());
  EXPECT_THAT(ChoicesAt(1), ElementsAre("keep-n1"));
}

TEST_F(AssessTest, OfTwoSidesTheDefaultIsOnlyOneThatLosesNoWrite) {
  Leads(1, &Runs(1, 20));
  Standing& alone = Runs(4, 22);
  alone.history =
      RecoveredHistory(alone.history, {Index(15), Term(2)}, 1000, ClusterId(8), HistoryId(9));
  Leads(4, &alone);
  EXPECT_THAT(ChoicesAt(1), ElementsAre("keep-n1", "keep-n4"));
  EXPECT_THAT(At(1)->choices(1).effects(0), HasSubstr("writes of n1 in entries 16 to 20"));
  alone.last_write.index = Index(15);
  EXPECT_THAT(ChoicesAt(1), ElementsAre("keep-n1!", "keep-n4"));
}

TEST_F(AssessTest, ASiteThatStartsColdDoubtsUntilItMeetsTheOtherOrAMemberThatServes) {
  const Standing own = Runs(1, 20);
  const Doubts at_start = DoubtsAtStart(own, {}, {});
  const auto wait = [&] { return ReviseDoubts(at_start, own, {}, PeersOf(1)).wait(); };
  Runs(2, 20).wait = Wait::kOtherSite;
  EXPECT_EQ(wait(), Wait::kOtherSite);
  Runs(4, 20);
  EXPECT_EQ(wait(), Wait::kNone);
  running_.erase(4);
  Runs(3, 20);
  EXPECT_EQ(wait(), Wait::kNone);
  EXPECT_EQ(DoubtsAtStart(Runs(4, 20), {}, {}).wait(), Wait::kNone)
      << "a standby can't serve alone";
}

TEST_F(AssessTest, ARivalCountsUntilAnOperatorGivesItUp) {
  Standing own = Runs(1, 20);
  own.outline.lineage =
      raft::Lineage().With({Index(1), Term(1), 11}).With({Index(10), Term(2), 22});
  Runs(3, 15, /*term=*/1).outline.lineage = raft::Lineage().With({Index(1), Term(1), 11});
  const Doubts met = ReviseDoubts({}, own, {}, PeersOf(1));
  EXPECT_EQ(met.wait(), Wait::kSplit);
  running_.erase(3);
  EXPECT_EQ(ReviseDoubts(met, own, {}, PeersOf(1)).wait(), Wait::kSplit);
  own.membership.voters.erase(NodeId(3));
  EXPECT_EQ(ReviseDoubts(met, own, {}, PeersOf(1)).wait(), Wait::kNone);

  const auto wait_with = [&](NodeId fresh) {
    Standing healed = own;
    healed.membership.learners.insert(fresh);
    healed.membership.info[fresh].peer_urls = {"u3"};
    Runs(3, 20).outline = own.outline;
    return ReviseDoubts(met, healed, {}, PeersOf(1)).wait();
  };
  EXPECT_EQ(wait_with(IdThatGivesUp(own.history, uint64_t{5} << 32)), Wait::kNone);
  EXPECT_EQ(wait_with(NodeId(77)), Wait::kSplit) << "--heal gives up no writes";
}

TEST_F(AssessTest, TwoSurvivorsThatHaveEachGoneOnAloneAreRivals) {
  const auto recover = [](Standing* member, uint64_t id) {
    ClusterHistory& history = member->history;
    history.ancestors.insert(history.ancestors.begin(),
                             {history.id, history.cluster, member->last, 0, 1000, true});
    history.id = HistoryId(id);
    history.cluster = ClusterId(id);
  };
  Standing own = Runs(1, 20);
  recover(&own, 100);
  Standing& other = Runs(2, 20);
  EXPECT_EQ(ReviseDoubts({}, own, {}, PeersOf(1)).wait(), Wait::kNone);
  recover(&other, 200);
  EXPECT_EQ(ReviseDoubts({}, own, {}, PeersOf(1)).wait(), Wait::kNone) << "it has taken no write";
  other.last = other.last_write = {Index(25), Term(3)};
  EXPECT_EQ(ReviseDoubts({}, own, {}, PeersOf(1)).wait(), Wait::kSplit);
}

TEST_F(AssessTest, ASurvivorOfOldDataStopsWhileARestoredClusterListsIt) {
  Standing own = Runs(1, 20);
  Standing& other = Runs(2, 5);
  const HistoryBranch source{own.history.id, own.history.cluster, own.last};
  own.leader = own.member;
  own.membership.voters = {own.member};
  own.history = {.id = HistoryId(100), .cluster = ClusterId(100), .ancestors = {source}};
  own.history.ancestors.front().is_recovery = true;
  EXPECT_EQ(ReviseDoubts({}, own, {}, PeersOf(1)).wait(), Wait::kNone) << "n2 was left out";
  other.history = {.id = HistoryId(200), .cluster = source.cluster, .ancestors = {source}};
  EXPECT_EQ(ReviseDoubts({}, own, {}, PeersOf(1)).wait(), Wait::kSplit);

  own.wait = Wait::kSplit;
  running_[1].standing = own;
  EXPECT_EQ(ReviseDoubts({}, other, {}, PeersOf(2)).wait(), Wait::kNone) << "n1 took no write";
  running_[1].standing->last_write.index = Index(25);
  EXPECT_EQ(ReviseDoubts({}, other, {}, PeersOf(2)).wait(), Wait::kSplit);
}

TEST_F(AssessTest, AMemberThatHasJustJoinedIsNoIntactCopy) {
  members_.voters = {NodeId(1)};
  Leads(1, &Runs(1, 20));
  running_[1].standing->is_damaged = true;
  Runs(4, 0, /*term=*/0);
  EXPECT_THAT(At(1)->summary(), HasSubstr("No member that responds has intact data"));
  EXPECT_FALSE(At(1)->is_busy());
}

TEST_F(AssessTest, ARestoreNamesTheWritesOfAMemberOfAnotherHistory) {
  members_.learners.clear();
  for (const uint64_t id : {1, 2, 3}) {
    Standing& member = Runs(id, 20);
    member.rollback = Rollback::kBehind;
    member.wait = Wait::kOldData;
  }
  EXPECT_THAT(ChoicesAt(1), ElementsAre("restore!", "keep-old"));
  Standing& third = *running_[3].standing;
  third.history = FoundedHistory(ClusterId(7), {{NodeId(1), 60}});
  third.rollback = Rollback::kConflict;
  EXPECT_THAT(ChoicesAt(1), ElementsAre("restore", "keep-old"));
  EXPECT_THAT(At(1)->choices(0).effects(0), HasSubstr("Loses the writes of n3"));
}

TEST_F(AssessTest, FlagsThatAreMerelyOutOfDateRaiseNoDoubt) {
  const Standing own = Runs(1, 20);
  Flags flags{
      .name = "n1",
      .members = {
          {NodeId(1), "n1", {"u1"}}, {NodeId(2), "n2", {"u2"}}, {NodeId(70), "gone", {"u7"}}}};
  EXPECT_THAT(UrlsOnlyInFlags(own, flags), ElementsAre());
  flags.members[1] = {NodeId(80), "other", {"u8"}};
  EXPECT_THAT(UrlsOnlyInFlags(own, flags), ElementsAre("u8", "u7"));
}

TEST_F(AssessTest, ADamagedLeaderTurnsToAnIntactVoterAndAFollowerToItsLeader) {
  for (const uint64_t id : {1, 2, 3, 4}) Leads(id, &Runs(id, 10));
  Standing& first = *running_[1].standing;
  Standing& second = *running_[2].standing;
  second.leader = NodeId(1);
  first.is_damaged = second.is_damaged = true;
  const auto healer_of = [this](const Standing& own) {
    const std::vector<Peer> peers = PeersOf(own.member.value());
    const Peer* const healer = FindHealer(own, peers);
    return healer == nullptr ? "" : healer->url;
  };
  EXPECT_EQ(healer_of(first), "u3");
  EXPECT_EQ(healer_of(second), "");
  second.leader = NodeId(3);
  EXPECT_EQ(healer_of(second), "u3");
  running_.erase(3);
  EXPECT_EQ(healer_of(first), "");
}

TEST_F(AssessTest, AClockIsJudgedByTheMajority) {
  const Standing own = Runs(1, 10);
  EXPECT_FALSE(FindClockLead(own, PeersOf(1)).is_compared);
  Runs(2, 10);
  running_[2].clock_ahead_ms = -60'000;
  EXPECT_FALSE(FindClockLead(own, PeersOf(1)).is_agreed);
  Runs(3, 10);
  running_[3].clock_ahead_ms = -60'100;
  EXPECT_TRUE(FindClockLead(own, PeersOf(1)).is_agreed);
  EXPECT_EQ(FindClockLead(own, PeersOf(1)).ahead_ms, 60'000);
}

}  // namespace
}  // namespace raftkv::start
