#include "server/admission/rooms/connection_shares.h"

#include <gtest/gtest.h>

#include <deque>

namespace raftkv::server {
namespace {

class ConnectionSharesTest : public testing::Test {
 protected:
  using Entries = std::vector<ConnectionShares::Entry*>;
  static constexpr uint64_t kLeaker = 1;
  static constexpr uint64_t kOther = 2;

  struct Link : ConnectionShares::Entry {
    explicit Link(const ConnectionShares& table) : use(table.arrivals()) { usage = &use; }
    ConnectionUse use;
  };

  Link* Arrive(uint64_t host, ConnectionUse::State state = ConnectionUse::kIdle) {
    shares_.NoteArrival();
    Link* const link = &links_.emplace_back(shares_);
    link->host_key = link->client_key = host;
    link->bytes = 10;
    link->use.Set(state);
    return link;
  }
  std::vector<Link*> Hold(uint64_t host, int count,
                          ConnectionUse::State state = ConnectionUse::kIdle) {
    std::vector<Link*> held;
    for (int i = 0; i < count; ++i) shares_.AddResident(held.emplace_back(Arrive(host, state)));
    return held;
  }
  Entries ClosedFor(uint64_t host, uint64_t bytes = 0) {
    return shares_.MakeRoomFor(Arrive(host), bytes);
  }

  std::deque<Link> links_;
  ConnectionShares shares_{/*takes_used=*/true};
};

TEST_F(ConnectionSharesTest, TheLargestClientLosesItsLongestIdleConnectionFirst) {
  Hold(3, 5, ConnectionUse::kExpendable);
  const std::vector<Link*> leaked = Hold(kLeaker, 20);
  leaked[0]->use.Set(ConnectionUse::kBusy);
  leaked[1]->use.NoteCall();
  EXPECT_EQ(ClosedFor(kLeaker), Entries());
  EXPECT_EQ(ClosedFor(kOther), Entries{leaked[2]});
}

TEST_F(ConnectionSharesTest, TwoLargeClientsEndWithEqualShares) {
  const Link* const leaked = Hold(kLeaker, 100, ConnectionUse::kBusy).back();
  for (int i = 0; i < 100; ++i) ClosedFor(kOther);
  EXPECT_EQ(shares_.HeldBy(*leaked), 50U);
  EXPECT_EQ(shares_.residents(), 100U);
}

TEST_F(ConnectionSharesTest, AUserOnSeveralHostsDoesNotReplaceItsOwnConnections) {
  constexpr uint64_t kUser = 9;
  for (const uint64_t host : {kLeaker, kOther}) {
    for (Link* const link : Hold(host, 80, ConnectionUse::kBusy)) shares_.Rename(link, kUser);
  }
  EXPECT_EQ(ClosedFor(kOther), Entries());
  EXPECT_EQ(ClosedFor(3).size(), 1U);
}

TEST_F(ConnectionSharesTest, ClientsThatHoldFewLoseOnlyWhatIsExpendable) {
  const std::vector<Link*> held = Hold(3, ConnectionShares::kFew);
  EXPECT_EQ(ClosedFor(kOther), Entries());
  held[0]->use.Set(ConnectionUse::kExpendable);
  EXPECT_EQ(ClosedFor(kOther), Entries{held[0]});
}

TEST_F(ConnectionSharesTest, AClientReplacesItsOwnExpendableConnectionsButNotNewOnes) {
  Hold(kLeaker, 20);
  Link* const expendable = Hold(kLeaker, 1, ConnectionUse::kExpendable).front();
  for (int i = 0; i < 7; ++i) EXPECT_EQ(ClosedFor(kLeaker), Entries());
  EXPECT_EQ(ClosedFor(kLeaker), Entries{expendable});
}

TEST_F(ConnectionSharesTest, ANewcomerAtTheLeakersAddressGetsRoomOnceItHasAnotherName) {
  constexpr uint64_t kLeakingUser = 7;
  for (Link* const link : Hold(kLeaker, 20)) shares_.Rename(link, kLeakingUser);
  Link* const guest = Arrive(kLeaker);
  EXPECT_EQ(shares_.MakeRoomFor(guest, 0), Entries());
  shares_.AddGuest(guest);
  shares_.Rename(guest, kLeakingUser);
  EXPECT_EQ(shares_.MakeRoomFor(guest, 0), Entries());
  shares_.Rename(guest, kLeakingUser + 1);
  EXPECT_EQ(shares_.MakeRoomFor(guest, 0).size(), 1U);
  EXPECT_TRUE(shares_.guests().empty());
}

TEST_F(ConnectionSharesTest, ALargeConnectionReplacesAsMuchMemoryAsItTakes) {
  Hold(kLeaker, 20);
  EXPECT_EQ(ClosedFor(kOther, /*bytes=*/25).size(), 3U);
}

TEST_F(ConnectionSharesTest, AnIdleConnectionIsFoundAmongThousands) {
  Hold(kLeaker, 3000, ConnectionUse::kBusy);
  Link* const expendable = Hold(kLeaker, 1, ConnectionUse::kExpendable).front();
  Entries closed;
  for (int i = 0; i < 20 && closed.empty(); ++i) closed = ClosedFor(kLeaker);
  EXPECT_EQ(closed, Entries{expendable});
}

TEST_F(ConnectionSharesTest, OperatorsKeepHalfOfThePlacesForGuests) {
  std::vector<Link*> guests;
  for (int i = 0; i < 4; ++i) shares_.AddGuest(guests.emplace_back(Arrive(kLeaker)));
  EXPECT_EQ(shares_.FirstGuestToGo(), guests[0]);
  guests[0]->use.NoteOperator();
  guests[1]->use.NoteOperator();
  EXPECT_EQ(shares_.FirstGuestToGo(), guests[2]);
  guests[2]->use.NoteOperator();
  EXPECT_EQ(shares_.FirstGuestToGo(), guests[0]);
}

TEST_F(ConnectionSharesTest, MembersLoseNoConnectionThatTheyUse) {
  ConnectionShares of_members(/*takes_used=*/false);
  for (int i = 0; i < 20; ++i) of_members.AddResident(Arrive(kLeaker));
  EXPECT_EQ(of_members.MakeRoomFor(Arrive(kOther), 0), Entries());
}

}  // namespace
}  // namespace raftkv::server
