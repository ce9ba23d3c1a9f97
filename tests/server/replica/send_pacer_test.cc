// Which messages wait, and for how long; time is by hand.
#include "server/replica/send_pacer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "store/records/command.h"

namespace raftkv::server {
namespace {

class SendPacerTest : public testing::Test {
 protected:
  static constexpr std::chrono::milliseconds kDelay{2};
  using Sent = std::vector<std::string>;

  SendPacerTest() { members_.voters = {NodeId(1), NodeId(2), NodeId(3)}; }

  void Add(uint64_t to, raft::MessageBody body) {
    pacer_.Add({NodeId(1), NodeId(to), Term(1), std::move(body)}, now_);
  }
  void AddForAll(const raft::AppendRequest& request) {
    for (const NodeId id : members_.All()) {
      if (id != NodeId(1)) Add(id.value(), request);
    }
  }
  void Propose(store::CommandType type = store::CommandType::kPut, size_t bytes = 10) {
    const auto command = store::EncodeCommand(type, 1, {}, std::string(bytes, 'x'));
    const Entry entry{last_ + 1, Term(1), EntryKind::kCommand,
                      std::make_shared<const std::string>(command)};
    AddForAll({{last_, Term(1)}, commit_, {entry}});
    last_ = entry.index;
  }
  // The follower `id` acknowledges everything, which commits it.
  void CommitBy(uint64_t id) {
    pacer_.OnReceived({NodeId(id), NodeId(1), Term(1), raft::AppendResponse{.match = last_}});
    commit_ = last_;
    AddForAll({{last_, Term(1)}, commit_});
  }
  // Describes what leaves now: "2: 3+1 c2" is one entry after index 3 for member 2, with commit 2.
  Sent Take() {
    Sent sent;
    for (const raft::Message& message : pacer_.Take(members_, commit_, now_)) {
      const auto* request = std::get_if<raft::AppendRequest>(&message.body);
      sent.push_back(std::to_string(message.to.value()) + ": " +
                     (request == nullptr ? "other"
                                         : std::to_string(request->previous.index.value()) + "+" +
                                               std::to_string(request->entries.size()) + " c" +
                                               std::to_string(request->commit.value())));
    }
    return sent;
  }

  Membership members_;
  SendPacer pacer_{NodeId(1), kDelay};
  SendPacer::Time now_;
  Index last_;
  Index commit_;
};

TEST_F(SendPacerTest, TheSpareFollowerGetsSeveralEntriesAtOnce) {
  Propose();
  EXPECT_EQ(Take(), Sent{"2: 0+1 c0"});
  CommitBy(2);
  EXPECT_EQ(Take(), Sent{});
  now_ += kDelay / 2;
  Propose();
  EXPECT_EQ(Take(), Sent{"2: 1+1 c1"});
  CommitBy(2);
  now_ += kDelay / 2;
  EXPECT_EQ(pacer_.NextDeadline(), now_);
  EXPECT_EQ(Take(), Sent{"3: 0+2 c2"});
  now_ += kDelay / 2;
  EXPECT_EQ(Take(), Sent{"2: 2+0 c2"});
  EXPECT_EQ(pacer_.NextDeadline(), SendPacer::Time::max());
}

TEST_F(SendPacerTest, AFollowerWhoseClientWaitsGetsTheEntryAndItsCommitAtOnce) {
  pacer_.OnForwarded(NodeId(3), Index(1));
  Propose();
  EXPECT_EQ(Take(), Sent{"3: 0+1 c0"});
  CommitBy(3);
  EXPECT_EQ(Take(), Sent{"3: 1+0 c1"});
  Propose();
  EXPECT_EQ(Take(), Sent{"3: 1+1 c1"}) << "it has stored most";
  CommitBy(3);
  EXPECT_EQ(Take(), Sent{}) << "its client no longer waits";
}

TEST_F(SendPacerTest, AMajorityOfVotersNeverWaits) {
  members_.voters = {NodeId(1), NodeId(3), NodeId(4), NodeId(5), NodeId(6)};
  members_.learners = {NodeId(2)};
  Propose();
  EXPECT_EQ(Take(), (Sent{"3: 0+1 c0", "4: 0+1 c0"}));
  members_.outgoing = {NodeId(5), NodeId(6)};
  Propose();
  EXPECT_EQ(Take().size(), 4u) << "both majorities of a joint configuration";
}

TEST_F(SendPacerTest, AFollowerThatIsSentNothingIsNoPartOfTheMajority) {
  const auto command = store::EncodeCommand(store::CommandType::kPut, 1, {}, "");
  const Entry entry{Index(1), Term(1), EntryKind::kCommand,
                    std::make_shared<const std::string>(command)};
  Add(3, raft::AppendRequest{.entries = {entry}});
  EXPECT_EQ(Take(), Sent{"3: 0+1 c0"});
}

TEST_F(SendPacerTest, LargeAndRareEntriesNeverWait) {
  Propose(store::CommandType::kPut, 100'000);
  EXPECT_EQ(Take(), (Sent{"2: 0+1 c0", "3: 0+1 c0"}));
  Propose(store::CommandType::kLeaseRevoke);
  EXPECT_EQ(Take(), (Sent{"2: 1+1 c0", "3: 1+1 c0"}));
}

TEST_F(SendPacerTest, AnotherMessageTakesWhatWaitsAlongInOrder) {
  Propose();
  EXPECT_EQ(Take(), Sent{"2: 0+1 c0"});
  Add(3, raft::ReadIndexResponse{});
  CommitBy(2);
  EXPECT_EQ(Take(), (Sent{"3: 0+1 c0", "3: other", "3: 1+0 c1"}));
}

TEST_F(SendPacerTest, WhereCommitsAreSlowHardlyAnyEntryWaits) {
  int waited = 0;
  for (int i = 0; i < 1000; ++i) {
    Propose();
    if (Take().size() == 1) ++waited;
    now_ += kDelay;
    (void)Take();
  }
  EXPECT_LE(waited, 4);
  // They become quick again.
  waited = 0;
  for (int i = 0; i < 2000; ++i) {
    Propose();
    if (Take().size() == 1) ++waited;
    CommitBy(2);
    now_ += kDelay;
    (void)Take();
  }
  EXPECT_GE(waited, 1000);
}

TEST_F(SendPacerTest, OnlyARepeatedAcknowledgementWaits) {
  const auto promise = [this](uint64_t match) {
    pacer_.OnPromised({NodeId(1), NodeId(2), Term(1), raft::AppendResponse{.match = Index(match)}});
  };
  Add(2, raft::AppendResponse{.match = Index(5)});
  EXPECT_EQ(Take(), Sent{"2: other"});
  promise(6);
  Add(2, raft::AppendResponse{.match = Index(6)});
  EXPECT_EQ(Take(), Sent{});
  now_ += kDelay;
  EXPECT_EQ(Take(), Sent{"2: other"}) << "the first may have been lost";
  Add(2, raft::AppendResponse{.match = Index(6)});
  promise(7);
  now_ += kDelay;
  EXPECT_EQ(Take(), Sent{}) << "the later one says it all";
  Add(2, raft::AppendResponse{.rejected = true});
  EXPECT_EQ(Take(), Sent{"2: other"});
}

TEST_F(SendPacerTest, NothingWaitsBeyondAChangeOfRole) {
  Propose();
  EXPECT_EQ(Take(), Sent{"2: 0+1 c0"});
  pacer_.OnRoleChange();
  EXPECT_EQ(Take(), Sent{"3: 0+1 c0"});
}

}  // namespace
}  // namespace raftkv::server
