// Each room refuses at its limit, names that limit and its largest holder, and recovers.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <deque>

#include "common/etcd_errors.h"
#include "server/admission/rooms/buffer_room.h"
#include "server/admission/rooms/connection_shares.h"
#include "server/admission/rooms/http_room.h"
#include "server/admission/rooms/log_room.h"
#include "server/admission/rooms/places.h"
#include "server/admission/rooms/port_room.h"
#include "server/admission/rooms/scan_room.h"
#include "server/admission/rooms/watch_room.h"

namespace raftkv::server {
namespace {

class RoomsTest : public testing::Test {
 protected:
  static constexpr uint64_t kLimitBytes = 256 << 20;
  static constexpr Holder kGreedy{.client = 7, .connection = 1};
  static constexpr Holder kModest{.client = 8, .connection = 2};

  void ExpectOnlyRefusal(Limit limit, uint64_t holder) {
    for (size_t i = 0; i < kLimits; ++i) {
      const auto each = static_cast<Limit>(i);
      EXPECT_EQ(budget_.refusals().count(each), each == limit ? 1 : 0) << TextOf(each).name;
    }
    EXPECT_EQ(budget_.refusals().TakeHolder(limit), holder);
  }

  uint64_t held_bytes_ = kLimitBytes / 4 * 3;  // nothing is spare
  MemoryBudget budget_{kLimitBytes, 0, [this] { return held_bytes_; }};
};

TEST_F(RoomsTest, AFloodOfLoginsLeavesPlacesForOtherClients) {
  Places places(Places::kPasswords, &budget_.refusals());
  for (size_t i = 0; i < Places::kPasswords.count; ++i) ASSERT_TRUE(places.Enter(kGreedy).ok());
  EXPECT_EQ(places.Enter(kGreedy), ErrTooManyRequests());
  EXPECT_TRUE(places.Enter(kModest).ok());
  ExpectOnlyRefusal(Limit::kLogins, kGreedy.client);
}

TEST_F(RoomsTest, AThirdBackupIsRefusedUntilOneHasEnded) {
  Places places(Places::kBackups, &budget_.refusals());
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(places.Enter(kGreedy).ok());
  EXPECT_EQ(places.Enter(kModest).message(),
            "raftkv: too many backups at once; try again when one has ended");
  places.Leave(kGreedy);
  EXPECT_TRUE(places.Enter(kModest).ok());
  ExpectOnlyRefusal(Limit::kMaintenance, kGreedy.client);
}

TEST_F(RoomsTest, ALongKeyCountsAsSeveralWatches) {
  WatchRoom room(&budget_, /*watches_max=*/4);
  ASSERT_TRUE(room.AddWatch(kGreedy, 3 * 512).ok());
  EXPECT_EQ(room.AddWatch(kModest, 1).code(), Code::kResourceExhausted);
  room.RemoveWatch(kGreedy, 3 * 512);
  EXPECT_TRUE(room.AddWatch(kModest, 1).ok());
  EXPECT_EQ(room.refused(), 1);
  ExpectOnlyRefusal(Limit::kWatches, kGreedy.client);
}

TEST_F(RoomsTest, AWatchStreamWithoutMemoryGetsACodeThatClientsRetry) {
  WatchRoom room(&budget_, SIZE_MAX);
  Status status;
  for (int i = 0; i < 100'000 && status.ok(); ++i) status = room.AddStream(kGreedy);
  EXPECT_EQ(status.code(), Code::kUnavailable);
  EXPECT_TRUE(room.AddStream(kModest).ok());
  ExpectOnlyRefusal(Limit::kWatchMemory, kGreedy.client);
}

TEST_F(RoomsTest, HttpStreamsAreCountedApartFromRequests) {
  HttpRoom room({.streams = 2, .memory = &budget_});
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(room.Admit(HttpWait::kEvents, kGreedy));
  EXPECT_FALSE(room.Admit(HttpWait::kEvents, kModest));
  EXPECT_TRUE(room.Admit(HttpWait::kKeys, kModest));
  room.Dismiss(HttpWait::kEvents, kGreedy);
  EXPECT_TRUE(room.Admit(HttpWait::kEvents, kModest));
  ExpectOnlyRefusal(Limit::kHttpStreams, kGreedy.client);
}

TEST_F(RoomsTest, AnUnreadHttpResponseIsCutOnlyForAWaitingRequest) {
  HttpRoom room({.unsent_bytes = 1000, .memory = &budget_});
  room.ChangeUnsent(kGreedy, 0, 2000, /*is_from_reserve=*/false);
  EXPECT_FALSE(room.MustCutResponse(kGreedy));
  const auto waiting = room.turns(HttpWait::kKeys).Ask([] {}, kGreedy);
  EXPECT_TRUE(room.MustCutResponse(kGreedy));
  ExpectOnlyRefusal(Limit::kBufferMemory, kGreedy.client);
}

TEST_F(RoomsTest, ASlowHttpBodyIsCutOnlyForAWaitingOne) {
  HttpRoom room({.large_bodies_bytes = 0, .memory = &budget_});  // leaves two turns
  const auto ask = [&room] { return room.large_bodies().Ask([] {}, kGreedy); };
  const auto taken = {ask(), ask()};
  EXPECT_FALSE(room.MustCutBody(kGreedy));
  const auto waiting = ask();
  EXPECT_TRUE(room.MustCutBody(kGreedy));
  ExpectOnlyRefusal(Limit::kBufferMemory, kGreedy.client);
}

TEST_F(RoomsTest, OnlySoManyScansWait) {
  ScanRoom room({.waiting_max = 2}, &budget_);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(room.Admit(kGreedy, /*may_refuse=*/true).ok());
  EXPECT_EQ(room.Admit(kModest, /*may_refuse=*/true).status().code(), Code::kUnavailable);
  ExpectOnlyRefusal(Limit::kScans, kGreedy.client);
}

TEST_F(RoomsTest, AnAnswerBeyondThePoolNeedsSpareMemory) {
  const ScanRoom room({}, &budget_);
  const size_t bytes = budget_.pool_bytes();
  EXPECT_EQ(room.CheckAnswer(bytes, 0, /*has_spilled=*/false).code(), Code::kResourceExhausted);
  held_bytes_ = 0;
  EXPECT_TRUE(room.CheckAnswer(bytes, 0, /*has_spilled=*/false).ok());
}

TEST_F(RoomsTest, AFullLogStillTakesSmallWrites) {
  LogRoom room(&budget_);
  EXPECT_EQ(room.FollowBudget(1 << 20), 3 << 19);
  EXPECT_FALSE(room.IsTooLarge(MemoryBudget::kSmallBytes + 1, 1 << 20));
  EXPECT_TRUE(room.IsTooLarge(MemoryBudget::kSmallBytes + 1, 2 << 20));
  EXPECT_FALSE(room.IsTooLarge(MemoryBudget::kSmallBytes, 2 << 20));
}

TEST_F(RoomsTest, AResponseOnBorrowedMemoryIsCancelledWhenThatIsShort) {
  const BufferRoom room{.memory = &budget_};
  EXPECT_FALSE(room.MustCancel(kGreedy));
  held_bytes_ = kLimitBytes;
  EXPECT_TRUE(room.MustCancel(kGreedy));
  ExpectOnlyRefusal(Limit::kResponseMemory, kGreedy.client);
}

TEST_F(RoomsTest, AConnectionThatBuffersTooMuchIsRefusedByName) {
  const BufferRoom room{.connection_bytes_max = 1000, .memory = &budget_};
  EXPECT_FALSE(room.IsConnectionFull(1000, kModest));
  EXPECT_TRUE(room.IsConnectionFull(1001, kGreedy));
  ExpectOnlyRefusal(Limit::kBufferMemory, kGreedy.client);
}

TEST_F(RoomsTest, AFullPortRefusesOnlyAClientWithManyConnections) {
  struct Slot {
    uint64_t Weight() const { return weight; }
    void ReportFullServer(bool is_refused) { refusals += is_refused ? 1 : 0; }
    uint64_t weight = 0;
    int refusals = 0;
  };
  Slot modest;
  Slot greedy{.weight = 100};
  const auto all_are_busy = [] { return false; };
  EXPECT_TRUE(AdmitAtPort(9, 10, &greedy, all_are_busy));
  EXPECT_TRUE(AdmitAtPort(10, 10, &greedy, [] { return true; }));
  EXPECT_TRUE(AdmitAtPort(10, 10, &modest, all_are_busy));
  EXPECT_EQ(modest.refusals + greedy.refusals, 0);
  EXPECT_FALSE(AdmitAtPort(10, 10, &greedy, all_are_busy));
  EXPECT_EQ(greedy.refusals, 1);
}

TEST_F(RoomsTest, EachGuestBeyondAFewReplacesTheOldest) {
  ConnectionShares shares(/*takes_used=*/true);
  const ConnectionUse use(shares.arrivals());
  std::deque<ConnectionShares::Entry> entries;
  const auto arrive = [&] {
    return &entries.emplace_back(ConnectionShares::Entry{
        .usage = &use, .host_key = kGreedy.client, .client_key = kGreedy.client, .place = {}});
  };
  shares.AddResident(arrive());
  ConnectionShares::Losers losers;
  while (losers.guest == nullptr && entries.size() < 100)
    losers = shares.Place(arrive(), /*lacks_descriptor=*/true, /*closing=*/0, budget_);
  EXPECT_EQ(losers.guest, &entries[1]);
  EXPECT_EQ(entries.back().standing, ConnectionShares::Entry::Standing::kGuest);
  ExpectOnlyRefusal(Limit::kConnections, kGreedy.client);
}

}  // namespace
}  // namespace raftkv::server
