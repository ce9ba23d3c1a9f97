#include "server/admission/write_order.h"

#include <functional>
#include <future>
#include <memory>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "rpc/event_loop.h"

namespace raftkv::server {
namespace {

class WriteOrderTest : public testing::Test {
 protected:
  WriteOrderTest() {
    loop_.Start();
    other_loop_.Start();
  }

  void Arrive(int writes) {
    for (int i = 0; i < writes; ++i) places_.push_back(std::make_unique<WritePlace>(order_, loop_));
  }
  // Lets a write begin as a front end does. It goes on to Raft at once.
  void Begin(size_t number, rpc::EventLoop* loop) {
    const auto begin = [this, number, loop] {
      EXPECT_TRUE(loop->IsThisThread());
      begun_.push_back(number);
      places_[number]->LetNextGo();
    };
    RunOn(loop, [&] {
      if (!places_[number]->Defer(loop, begin)) begin();
    });
  }
  // Returns the writes that have begun, once no more can.
  std::vector<size_t> Begun() {
    for (size_t i = 0; i < places_.size(); ++i) {
      for (rpc::EventLoop* const loop : {&loop_, &other_loop_}) RunOn(loop, [] {});
    }
    return begun_;
  }
  static void RunOn(rpc::EventLoop* loop, const std::function<void()>& task) {
    const auto done = std::make_shared<std::promise<void>>();
    loop->Post([&task, done] {
      task();
      done->set_value();
    });
    done->get_future().wait();
  }

  rpc::EventLoop loop_;
  rpc::EventLoop other_loop_;
  const std::shared_ptr<WriteOrder> order_ = std::make_shared<WriteOrder>();
  std::vector<std::unique_ptr<WritePlace>> places_;
  std::vector<size_t> begun_;
};

TEST_F(WriteOrderTest, NobodyWaitsForAWriteThatIsOnItsWay) {
  Arrive(1);
  Begin(0, &loop_);
  Arrive(1);
  EXPECT_FALSE(places_[1]->waiting_since());
  EXPECT_TRUE(places_[1]->follows_unfinished());
  places_[0]->End();
  places_[0]->End();
  places_[0]->LetNextGo();
  EXPECT_FALSE(places_[1]->follows_unfinished());
}

TEST_F(WriteOrderTest, WritesBeginAsTheyArrivedWhicheverIsReadyFirst) {
  Arrive(5);
  EXPECT_TRUE(places_[1]->waiting_since());
  Begin(4, &loop_);
  Begin(2, &other_loop_);
  Begin(1, &loop_);
  EXPECT_THAT(Begun(), testing::IsEmpty());
  Begin(0, &loop_);
  EXPECT_THAT(Begun(), testing::ElementsAre(0, 1, 2));
  Begin(3, &loop_);
  EXPECT_THAT(Begun(), testing::ElementsAre(0, 1, 2, 3, 4));
}

TEST_F(WriteOrderTest, AWriteThatFailsOrLeavesHoldsNobodyUpAndLetsNobodyOvertake) {
  Arrive(5);
  for (const size_t number : {1U, 2U, 4U}) Begin(number, &loop_);
  places_[3]->End();
  EXPECT_THAT(Begun(), testing::IsEmpty());
  RunOn(&loop_, [this] {
    places_[0].reset();
    places_[1].reset();  // its turn has just come
  });
  EXPECT_THAT(Begun(), testing::ElementsAre(2, 4));
}

}  // namespace
}  // namespace raftkv::server
