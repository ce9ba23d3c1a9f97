#include "server/admission/request_shares.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr milliseconds kShareTimeout(7000);

// Models a log that works off writes in order at a fixed speed, and responds after a fixed delay.
// A connection's number chooses its member.
class ModelLog {
 public:
  using Time = RequestShares::Time;

  explicit ModelLog(const RequestLimits& limits = {}, size_t count = 1) {
    while (members_.size() < count)
      members_.emplace_back(limits, kShareTimeout, StandaloneBudget());
  }
  RequestShares& shares() { return members_.front(); }

  // A write that `repeats` is sent again whenever it has ended. Returns whether it was admitted.
  bool Write(const Claim& claim, size_t bytes, bool repeats = false) {
    RequestShares& member = MemberOf(claim);
    ReplicaWrite write{.id = ++last_id_,
                       .command = std::string(bytes, 'x'),
                       .deadline = now + kShareTimeout,
                       .client_left = &has_left};
    const auto ticket =
        member.AdmitWrite(RequestShares::TakeMemory(StandaloneBudget(), claim, write));
    if (!ticket) return false;
    writes_[write.id] = {*ticket, now, repeats};
    if (member.BeginOrKeep(*ticket, &write, now)) Enter(write);
    Pass(&member);
    return true;
  }

  void Run(microseconds time) {
    const Time end = now + time;
    while (!log_.empty() && log_.front().first <= end) {
      now = log_.front().first;
      const Sent sent = writes_.extract(log_.front().second).mapped();
      log_.pop_front();
      RequestShares& member = MemberOf(sent.ticket.claim);
      member.EndWrite(sent.ticket, /*has_failed=*/false, now);
      Pass(&member);
      ++ended[sent.ticket.claim.holder.client];
      if (sent.repeats) {
        Write(sent.ticket.claim, sent.ticket.bytes, /*repeats=*/true);
      } else {
        slowest = std::max(slowest, std::chrono::duration_cast<microseconds>(now - sent.at));
      }
    }
    now = end;
  }

  Time now{std::chrono::hours(1)};
  std::atomic<bool> has_left{false};
  microseconds delay{2000};
  microseconds write_time{100};
  std::map<uint64_t, int> ended;  // by client
  microseconds slowest{0};        // among the writes that don't repeat

 private:
  struct Sent {
    RequestShares::Ticket ticket;
    Time at;
    bool repeats = false;
  };

  RequestShares& MemberOf(const Claim& claim) {
    RequestShares& member = members_[claim.holder.connection % members_.size()];
    member.OnBacklog(log_.size());
    return member;
  }
  void Pass(RequestShares* member) {
    while (const auto write = member->NextWrite(now)) Enter(*write);
  }
  // Each KB takes 10 microseconds.
  void Enter(const ReplicaWrite& write) {
    busy_until_ =
        std::max(busy_until_, now) + write_time + microseconds(write.command.size() / 100);
    log_.emplace_back(busy_until_ + delay, write.id);
  }

  std::deque<RequestShares> members_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Sent> writes_;
  std::deque<std::pair<Time, uint64_t>> log_;
  Time busy_until_;
};

// Sends a small write every 77 ms. The first ones only show that there is a quiet writer.
void WriteQuietly(ModelLog* log, Holder holder) {
  for (int i = 0; i < 40; ++i) {
    if (i == 20) log->slowest = {};
    log->Write({Claim::kClient, holder}, 100);
    log->Run(milliseconds(77));
  }
}

void FloodLog(ModelLog* log, uint64_t writers, size_t bytes) {
  for (uint64_t i = 0; i < writers; ++i)
    ASSERT_TRUE(log->Write({Claim::kClient, {1, i % 100}}, bytes, /*repeats=*/true));
  log->Run(milliseconds(2000));
  log->ended.clear();
}

TEST(RequestShares, AQuietClientOrConnectionOvertakesAFlood) {
  for (const auto& [writers, bytes] : {std::pair(100, 1'000'000), std::pair(5000, 100)}) {
    for (const uint64_t client : {1, 2}) {
      ModelLog log;
      FloodLog(&log, writers, bytes);
      WriteQuietly(&log, {client, 100});
      // In the order of arrival, it would wait for 500 ms or more.
      EXPECT_GT(log.slowest, log.delay);
      EXPECT_LT(log.slowest, milliseconds(50)) << writers << " writers, client " << client;
    }
  }
}

TEST(RequestShares, MembersDontOutbidEachOther) {
  for (const auto& [writers, bytes] : {std::pair(100, 1'000'000), std::pair(5000, 100)}) {
    ModelLog log({}, /*count=*/3);
    FloodLog(&log, writers, bytes);
    for (int i = 0; i < 60; ++i) {
      if (i == 45) log.slowest = {};
      log.Write({Claim::kClient, {2, static_cast<uint64_t>(102 + i % 3)}}, 100);
      log.Run(milliseconds(77));
    }
    EXPECT_GT(log.slowest, log.delay);
    EXPECT_LT(log.slowest, milliseconds(120)) << writers << " writers";
  }
}

TEST(RequestShares, AClientThatIsAloneKeepsTheLogBusyHoweverFarAwayTheMembersAre) {
  for (const int delay_ms : {2, 30, 200}) {
    ModelLog log;
    FloodLog(&log, 5000, 100);
    log.delay = milliseconds(delay_ms);
    log.Run(milliseconds(5000));
    log.ended.clear();
    log.Run(milliseconds(1010));
    EXPECT_GE(log.ended[1], 9900) << delay_ms << " ms";
  }
}

TEST(RequestShares, TheWindowForLargeWritesGrowsAgainAfterTheMembersHaveBecomeSlow) {
  ModelLog log;
  FloodLog(&log, 200, 40'000);
  log.delay = milliseconds(300);
  log.Run(milliseconds(20'000));
  log.ended.clear();
  log.Run(milliseconds(3010));
  EXPECT_GE(log.ended[1], 1900) << "each of the 200 writers has time for ten writes";
}

TEST(RequestShares, ALargeWriteGoesToTheLeaderWhileTheOneBeforeItComesBack) {
  ModelLog log;
  log.write_time = log.delay = milliseconds(1000);  // each way of a thin link
  for (int i = 0; i < 6; ++i) log.Write({Claim::kClient, {1, 1}}, 1'000'000);
  log.Run(milliseconds(7100));
  EXPECT_EQ(log.ended[1], 6);
}

TEST(RequestShares, WithoutAQuietWriterTheLogGetsLargeBatches) {
  ModelLog log;
  FloodLog(&log, 2000, 100);
  EXPECT_EQ(log.shares().stats().writes_waiting, 0U);
  WriteQuietly(&log, {2, 100});
  EXPECT_GT(log.shares().stats().writes_waiting, 1500U);
  log.Run(milliseconds(4000));
  EXPECT_EQ(log.shares().stats().writes_waiting, 0U);
}

TEST(RequestShares, TwoBusyClientsGetEqualShares) {
  ModelLog log;
  for (int i = 0; i < 500; ++i) log.Write({Claim::kClient, {2, 0}}, 100, /*repeats=*/true);
  FloodLog(&log, 5000, 100);
  log.Run(milliseconds(1000));
  EXPECT_NEAR(log.ended[1], log.ended[2], 100);
}

TEST(RequestShares, AtALimitOnlyTheClientThatHoldsTheMostIsRefused) {
  for (const RequestLimits& limits : {RequestLimits{.requests_max = 800}, {.bytes_max = 80'000}}) {
    ModelLog log(limits);
    for (int round = 0; round < 2; ++round, log.Run(milliseconds(1000))) {
      uint64_t admitted = 0;
      while (log.Write({Claim::kClient, {1, admitted % 100}}, 100)) ++admitted;
      EXPECT_EQ(admitted, 800U);
      EXPECT_TRUE(log.Write({Claim::kClient, {1, 100}}, 100));
      EXPECT_TRUE(log.Write({Claim::kClient, {2, 0}}, 100));
      EXPECT_TRUE(log.Write(Claim::ForWrite(store::CommandType::kLeaseRevoke, {1, 0}), 100));
      EXPECT_TRUE(log.Write(Claim::ForWrite(store::CommandType::kCompact, {1, 0}), 100));
      EXPECT_TRUE(log.Write({Claim::kOwn}, 100));
      EXPECT_FALSE(log.Write(Claim::ForWrite(store::CommandType::kPut, {1, 0}), 100));
    }
  }
}

TEST(RequestShares, ReadsShareTheRoomAndProbesHaveTheirOwn) {
  RequestShares shares({.requests_max = 80}, kShareTimeout, StandaloneBudget());
  const Claim careless = Claim::ForRead(ReadNeeds::kEverything, {1, 1});
  std::optional<RequestShares::Ticket> last;
  for (int i = 0; i < 80; ++i) ASSERT_TRUE(last = shares.AdmitRead(careless));
  EXPECT_FALSE(shares.AdmitRead(careless));
  EXPECT_TRUE(shares.AdmitRead(Claim::ForRead(ReadNeeds::kReadiness, {1, 1})));
  shares.EndRead(last.value_or(RequestShares::Ticket()));
  EXPECT_TRUE(shares.AdmitRead(careless));
  EXPECT_TRUE(shares.AdmitRead(Claim::ForRead(ReadNeeds::kEverything, {2, 2})));
  EXPECT_EQ(shares.stats().refused, 1U);
}

TEST(RequestShares, WaitingWritesExpireIfTheLogStandsStillButVitalOnesEnterIt) {
  ModelLog log;
  for (int i = 0; i < 5000; ++i) log.Write({Claim::kClient, {1, 1}}, 100);
  const uint64_t waiting = log.shares().stats().writes_waiting;
  ASSERT_GT(waiting, 0U);
  log.Write(Claim::ForWrite(store::CommandType::kLeaseRevoke, {1, 1}), 100);
  EXPECT_TRUE(log.shares().TakeExpired(log.now + milliseconds(6999)).empty());
  EXPECT_EQ(log.shares().TakeExpired(log.now + kShareTimeout).size(), waiting);
  EXPECT_FALSE(log.shares().has_waiting_writes());
}

TEST(RequestShares, ALongBurstIsWorkedOffUnlessItsClientHasLeft) {
  ModelLog log;
  log.write_time = milliseconds(2);
  for (int i = 0; i < 10'000; ++i) log.Write({Claim::kClient, {1, 1}}, 100);
  log.Run(milliseconds(10'000));
  EXPECT_TRUE(log.shares().TakeExpired(log.now).empty());
  log.has_left = true;
  EXPECT_GT(log.shares().TakeExpired(log.now).size(), 1000U);
  EXPECT_FALSE(log.shares().has_waiting_writes());
}

TEST(RequestShares, AQuietUserOvertakesABusyOneOnlyOnAnotherConnection) {
  RequestShares shares({}, kShareTimeout, StandaloneBudget());
  const RequestShares::Time now{std::chrono::hours(1)};
  std::map<uint64_t, RequestShares::Ticket> tickets;
  std::vector<uint64_t> begun;
  const auto send = [&](uint64_t id, Holder holder, size_t bytes) {
    ReplicaWrite write{.id = id, .command = std::string(bytes, 'x')};
    const Claim claim{Claim::kClient, holder};
    tickets[id] = *shares.AdmitWrite(RequestShares::TakeMemory(StandaloneBudget(), claim, write));
    if (shares.BeginOrKeep(tickets[id], &write, now)) begun.push_back(id);
  };
  for (uint64_t id = 1; id <= 8; ++id) send(id, {.client = 1, .connection = 1}, 1 << 20);
  send(9, {.client = 2, .connection = 1}, 10);
  send(10, {.client = 2, .connection = 2}, 10);
  for (size_t ended = 0; ended < begun.size(); ++ended) {
    shares.EndWrite(tickets[begun[ended]], /*has_failed=*/false, now);
    while (const auto next = shares.NextWrite(now)) begun.push_back(next->id);
  }
  ASSERT_EQ(begun.size(), 10u);
  EXPECT_EQ(begun.back(), 9u);
  std::erase(begun, 10u);
  EXPECT_TRUE(std::ranges::is_sorted(begun));
}

}  // namespace
}  // namespace raftkv::server
