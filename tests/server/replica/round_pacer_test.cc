// How a leader groups writes into rounds, under several kinds of load; time is by hand.
#include "server/replica/round_pacer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

// Runs a leader for a second, in steps of 10 us.
struct PacedLeader {
  static constexpr int kStepUs = 10;
  static constexpr int kSpacingMaxUs = 3000;

  int commit_us = 1000;
  int every_us = 0;   // between writes that come whatever happens
  int clients = 0;    // each of which writes again soon after its commit
  int waited_us = 0;  // the longest wait of a write, after the first 100 ms
  size_t rounds = 0;
  size_t writes = 0;

  PacedLeader& Run() {
    RoundPacer pacer{std::chrono::microseconds(kSpacingMaxUs)};
    std::deque<int> returns;  // when clients write next
    for (int i = 0; i < clients; ++i) returns.push_back(i * kStepUs);
    std::vector<int> waiting;                      // since when
    std::deque<std::pair<int, size_t>> under_way;  // when a round is committed, and its last entry
    size_t commit = 0;
    for (int us = 0; us < 1'000'000; us += kStepUs) {
      const RoundPacer::Time now{std::chrono::microseconds(us)};
      if (every_us != 0 && us % every_us == 0) waiting.push_back(us);
      for (; !returns.empty() && returns.front() <= us; returns.pop_front()) waiting.push_back(us);
      for (; !under_way.empty() && under_way.front().first <= us; under_way.pop_front()) {
        for (; commit < under_way.front().second; ++commit) {
          if (clients != 0) returns.push_back(us + 200);
        }
      }
      pacer.OnCommit(Index(commit), waiting.size(), now);
      if (waiting.empty() || now < pacer.NextRound(waiting.size())) continue;
      if (us > 100'000) waited_us = std::max(waited_us, us - waiting.front());
      writes += waiting.size();
      ++rounds;
      pacer.OnRound(waiting.size(), Index(writes), now);
      under_way.emplace_back(us + commit_us, writes);
      waiting.clear();
    }
    return *this;
  }
};

TEST(RoundPacerTest, ASteadyStreamOfWritesSharesRounds) {
  const PacedLeader leader = PacedLeader{.every_us = 400}.Run();
  EXPECT_GE(leader.writes, 7 * leader.rounds);
  EXPECT_LE(leader.waited_us, 3 * leader.commit_us);
}

TEST(RoundPacerTest, RareWritesNeverWait) {
  EXPECT_EQ(PacedLeader{.every_us = 2500}.Run().waited_us, 0);
}

TEST(RoundPacerTest, ClientsThatWaitForTheirAnswersAreNotSlowedDown) {
  for (const int clients : {1, 2, 8, 32, 64}) {
    for (const int commit_us : {300, 1000}) {
      EXPECT_EQ((PacedLeader{.commit_us = commit_us, .clients = clients}.Run().waited_us), 0)
          << clients << " clients, " << commit_us << " us";
    }
  }
}

TEST(RoundPacerTest, ALongRoundTripDelaysNoWriteByMoreThanTheLimit) {
  const PacedLeader leader = PacedLeader{.commit_us = 80'000, .every_us = 1000}.Run();
  EXPECT_LE(leader.waited_us, PacedLeader::kSpacingMaxUs);
}

}  // namespace
}  // namespace raftkv::server
