// Questions about leases on their way to the leader; time is by hand.

#include "server/lease/lease_relay.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class LeaseRelayTest : public ::testing::Test {
 protected:
  // Asks about the lease `id`; its answer goes to the same place in `answers_`.
  void Ask(int64_t id) {
    const size_t place = answers_.size();
    answers_.emplace_back();
    relay_.Add({id, /*renew=*/true,
                [this, place](StatusOr<LeaseStanding> answer) { answers_[place] = answer; },
                now_ + seconds(7)},
               now_);
  }

  std::vector<int64_t> Take() {
    std::vector<int64_t> ids;
    for (const LeaseRelay::Sent& sent : relay_.Take(now_)) {
      ids.push_back(sent.id);
      last_ = sent.number;
    }
    return ids;
  }

  using Ids = std::vector<int64_t>;
  LeaseRelay::Time now_ = LeaseRelay::Time(seconds(100));
  LeaseRelay relay_{50, seconds(1)};
  std::vector<std::optional<StatusOr<LeaseStanding>>> answers_;
  uint64_t last_ = 0;  // the number of the last question that was sent
};

TEST_F(LeaseRelayTest, QuestionsOfAMomentGoTogether) {
  Ask(1);
  EXPECT_EQ(Take(), Ids());
  now_ += milliseconds(1);
  Ask(2);
  now_ = relay_.next();
  EXPECT_EQ(Take(), (Ids{1, 2}));
  EXPECT_EQ(Take(), Ids());
  relay_.OnAnswer(last_, {60, 60});
  relay_.OnAnswer(last_, {60, 60});  // also the answer to a repeated question
  EXPECT_FALSE(answers_[0]);
  EXPECT_EQ(answers_[1]->value(), (LeaseStanding{60, 60}));
}

TEST_F(LeaseRelayTest, WhatIsNotAnsweredIsAskedAgain) {
  Ask(1);
  now_ = relay_.next();
  EXPECT_EQ(Take(), Ids{1});
  now_ = relay_.next();
  EXPECT_EQ(Take(), Ids{1}) << "the message may be lost";
  relay_.OnNewLeader(now_);
  EXPECT_EQ(Take(), Ids{1}) << "the other one was asked";
  relay_.OnRefused(last_, now_);
  EXPECT_EQ(Take(), Ids()) << "not at once, or two nodes would keep each other busy";
  now_ = relay_.next();
  EXPECT_EQ(Take(), Ids{1});
}

TEST_F(LeaseRelayTest, WhoWaitsTooLongGetsAnError) {
  Ask(1);
  now_ += seconds(6);
  Ask(2);
  relay_.Expire(now_, ErrTimeout());
  EXPECT_FALSE(answers_[0]);
  now_ += seconds(1);
  relay_.Expire(now_, ErrTimeout());
  EXPECT_EQ(answers_[0]->status(), ErrTimeout());
  EXPECT_FALSE(answers_[1]);
  EXPECT_EQ(relay_.TakeAll().size(), 1u);
  EXPECT_TRUE(relay_.empty());
}

}  // namespace
}  // namespace raftkv::server
