// Which member takes over after the loss of a site, and when none does.

#include "start/takeover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "datadir/recover_request.h"
#include "wal/wal_testing.h"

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

// Plays member 4, which has no leader, and all that is around it.
class TakeoverTest : public TakeoverPlanTest, public RunningMember, public Surroundings {
 protected:
  MemberView View() const override { return {.membership = members_}; }
  bool ConfirmMajority() override { return false; }
  void TransferLeadership(NodeId /*to*/) override {}
  void SetHold(raft::Hold /*hold*/, Index /*needed*/) override {}

  StatusOr<std::vector<Peer>> Ask(const Questions& /*questions*/) override {
    std::vector<Peer> others;
    for (const auto& [id, peer] : running_) {
      if (id != 4) others.push_back(peer);
    }
    return others;
  }
  Status AskToHeal(const Peer& /*cluster*/, const HealCall& /*call*/) override { return {}; }
  int64_t WallMs() override { return now_ms_; }
  int64_t SteadyMs() override { return now_ms_; }
  uint64_t Random() override { return 1; }

  // Returns the plan, or why it is refused.
  std::string AskForPlan() {
    EXPECT_TRUE(datadir::WriteTakeoverRequest(flags_.data_dir, datadir::TakeoverStep::kPlan).ok());
    EXPECT_FALSE(takeover_.Step(View(), {.own = own_}));
    const StatusOr<std::string> response =
        datadir::TakeRecoverAnswer(flags_.data_dir).value_or(std::string("no response"));
    return response.ok() ? *response : response.status().message();
  }

  int64_t now_ms_ = 1'000'000;
  const wal::TempDir dir_{wal::TempDir::kMemory};
  const Standing own_ = Runs(4, 20).standing.value_or(Standing());
  const Flags flags_{.name = "n4", .data_dir = dir_.path()};
  Takeover takeover_{flags_, this, this, nullptr};
};

TEST_F(TakeoverTest, ItRefusesWhileAnotherStandbyRestartsToTakeOver) {
  Standing rival = Runs(5, 30).standing.value_or(Standing());
  rival.nominee = rival.member;
  takeover_.OnAsked(own_, rival);
  EXPECT_THAT(AskForPlan(), HasSubstr("n5 has the newest log"));

  running_.erase(5);
  now_ms_ += 59'000;
  EXPECT_THAT(AskForPlan(), HasSubstr("the member at u5 has just begun to take over"));
  now_ms_ += 1000;
  EXPECT_THAT(AskForPlan(), HasSubstr("n4 has the newest log"));
}

}  // namespace
}  // namespace raftkv::start
