// When `raftkvctl recover` takes a choice for done, and when it gives up.

#include "start/carry_out.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

namespace raftkv::start {
namespace {

using Node = raftkvpb::Situation::Node;

// Accepts every step, and shows one node.
struct FakeDoor final : Door {
  RecoverResponse Ask(RecoverRequest /*request*/) override {
    RecoverResponse response;
    Node& node = *response.mutable_situation()->add_nodes();
    node.set_name("n1");
    describe(&node);
    return response;
  }
  int64_t SteadyMs() override { return now_ms; }
  void Pause(int64_t ms) override { now_ms += ms; }
  void OnStepDone(const RecoverRequest& /*step*/, const std::string& /*report*/) override {}
  void OnProgress(const raftkvpb::Situation& /*situation*/) override {}

  std::function<void(Node*)> describe;
  int64_t now_ms = 0;
};

Choice RestoreInPlaceOf(const std::string& history) {
  Choice choice;
  choice.add_steps()->set_kind(RecoverRequest::RESTORE);
  choice.add_awaited("n1");
  choice.add_gives_up("history " + history);
  return choice;
}

TEST(CarryOut, ANodeThatEndsAgainAndAgainMakesNoProgress) {
  constexpr int64_t kHourMs = 3'600'000;
  FakeDoor door;
  door.describe = [&door](Node* node) {
    node->set_state(door.now_ms / 5000 % 2 == 0 ? Node::STATE_DAMAGED : Node::STATE_NO_RESPONSE);
    node->set_is_whole(door.now_ms > kHourMs);
  };
  EXPECT_FALSE(CarryOut(&door, RestoreInPlaceOf("old"), {})->is_done);
  EXPECT_LT(door.now_ms, 60'000);
}

TEST(CarryOut, ARestoreIsNotDoneWhileTheOldHistoryServes) {
  for (const std::string history : {"old", "new"}) {
    FakeDoor door;
    door.describe = [&history](Node* node) {
      node->set_history(history);
      node->set_is_whole(true);
    };
    EXPECT_EQ(CarryOut(&door, RestoreInPlaceOf("old"), {})->is_done, history == "new");
  }
}

}  // namespace
}  // namespace raftkv::start
