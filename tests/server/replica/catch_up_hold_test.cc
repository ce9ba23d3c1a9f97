// How long a leader keeps its log for a follower that got a snapshot; time is by hand.
#include "server/upkeep/catch_up_hold.h"

#include <gtest/gtest.h>

#include <string_view>
#include <vector>

namespace raftkv::server {
namespace {

class CatchUpHoldTest : public testing::Test {
 protected:
  // A second passes, with 100 writes. Member 3 is down all the time.
  bool Step(std::string_view state, uint64_t match, uint64_t next) {
    now_ += std::chrono::seconds(1);
    commit_ = commit_ + 100;
    const std::vector<raft::PeerStatus> followers = {
        {.id = NodeId(2), .match = Index(match), .next = Index(next), .state = state},
        {.id = NodeId(3), .match = Index(1), .next = Index(2), .state = "probe"}};
    return hold_.Step(delivered_, followers, commit_, now_);
  }
  bool Replicate(uint64_t match) { return Step("replicate", match, match + 1); }

  CatchUpHold hold_;
  CatchUpHold::Time now_;
  Index commit_{100'000};
  uint64_t delivered_ = 0;
};

TEST_F(CatchUpHoldTest, HoldsFromTheDeliveryUntilTheFollowerHasCaughtUp) {
  EXPECT_FALSE(Replicate(10)) << "a follower that only lags holds nothing";
  for (int i = 0; i < 100; ++i) EXPECT_FALSE(Step("snapshot", 0, 11));
  ++delivered_;
  EXPECT_TRUE(Step("snapshot", 0, 11));
  EXPECT_TRUE(Step("probe", 0, 100'001));
  for (uint64_t match = 100'000; match < commit_.value(); match += 200) {
    EXPECT_TRUE(Replicate(match));
  }
  EXPECT_FALSE(Replicate(commit_.value()));
  EXPECT_FALSE(Replicate(100'000));
}

TEST_F(CatchUpHoldTest, GivesUpOnAFollowerThatIsSlowerThanTheWrites) {
  EXPECT_FALSE(Step("snapshot", 0, 11));
  ++delivered_;
  int steps = 0;
  for (uint64_t match = 50'000; steps < 1000 && Replicate(match); match += 99) ++steps;
  EXPECT_EQ(steps, CatchUpHold::kPatience.count());
}

TEST_F(CatchUpHoldTest, ASnapshotThatFailsHoldsNothing) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(Step("snapshot", 0, 11));
    EXPECT_FALSE(Step("probe", 0, 11));
  }
}

}  // namespace
}  // namespace raftkv::server
