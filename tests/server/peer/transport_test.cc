// The two halves of the peer network against each other, over loopback.

#include "server/peer/transport.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include "common/errors/reason.h"
#include "server/eventually.h"
#include "server/peer_node.h"

namespace raftkv::server {
namespace {

const ClusterId kCluster(77);
const NodeId kPeerA(1);
const NodeId kPeerB(2);

using Reads = ListeningPeer::Reads;

// Collects what arrives; tests wait for it, bounded by ctest's timeout.
class Inbox {
 public:
  void Add(NodeId from, peer::v1::FrameBatch&& batch) {
    std::lock_guard lock(mutex_);
    for (auto& frame : *batch.mutable_frames()) {
      froms_.push_back(from);
      frames_.push_back(std::move(frame));
    }
    changed_.notify_all();
  }
  // Waits up to `patience`; true when at least `n` frames are there.
  bool WaitFor(size_t n, std::chrono::milliseconds patience = std::chrono::seconds(30)) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, patience, [&] { return frames_.size() >= n; });
  }
  std::vector<peer::v1::Frame> frames() {
    std::lock_guard lock(mutex_);
    return frames_;
  }
  NodeId from(size_t i) {
    std::lock_guard lock(mutex_);
    return froms_[i];
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<NodeId> froms_;
  std::vector<peer::v1::Frame> frames_;
};

// Node B's receiving end, on a port of the system's choice or a given one.
class Receiver {
 public:
  explicit Receiver(ClusterId cluster, int port = 0, NodeId self = kPeerB, Reads reads = {})
      : reads_(reads), peer_(cluster, self, Handlers(), port, reads) {}

  Url url() const { return peer_.url(); }
  PeerService* service() { return peer_.service(); }
  int port() const { return peer_.port(); }

  Inbox inbox;
  std::atomic<Transport*> contact_for{nullptr};

 private:
  PeerHandlers Handlers() {
    PeerHandlers handlers;
    handlers.on_batch = [this](NodeId from, peer::v1::FrameBatch&& batch) {
      EXPECT_EQ(peer_.loop()->IsThisThread(), reads_ == Reads::kOnEventLoop);
      inbox.Add(from, std::move(batch));
    };
    handlers.on_contact = [this](NodeId from, const std::string& url) {
      if (Transport* const transport = contact_for) transport->AddContact(from, url);
    };
    handlers.hash_kv = [](uint64_t revision, PeerHandlers::HashKvDone done) {
      if (revision == 13) return done(Status(Code::kCorruption, "checksum"), {});
      if (revision > 9) {
        return done(Status(Code::kOutOfRange, "a future revision"), {0, 0, Index(44), 9, 2});
      }
      done(Status::Ok(), {0xabcdef0123456789, revision, Index(44), 9, 2, 8, Index(43)});
    };
    return handlers;
  }

  const Reads reads_;
  ListeningPeer peer_;
};

std::vector<MemberOptions> Members(int port_b) {
  return {{"a", kPeerA, {"127.0.0.1", 1}},
          {"b", kPeerB, {"127.0.0.1", static_cast<uint16_t>(port_b)}}};
}

std::vector<raft::Message> Beat(uint64_t round) {
  return {{kPeerA, kPeerB, Term(3), raft::Heartbeat{Index(1), round}}};
}

class TransportTest : public testing::TestWithParam<Reads> {
 protected:
  RunningLoop loop_;  // of the sending ends
};

TEST_P(TransportTest, ArrivesInOrderWithTheSendersName) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  Transport a(kCluster, kPeerA, Members(b.port()), loop_.get());
  constexpr uint64_t kMessages = 500;
  for (uint64_t i = 1; i <= kMessages; ++i) a.Send(Beat(i));
  ASSERT_TRUE(b.inbox.WaitFor(kMessages));
  const auto frames = b.inbox.frames();
  for (uint64_t i = 0; i < kMessages; ++i) {
    EXPECT_EQ(frames[i].heartbeat().read_round(), i + 1);
    EXPECT_EQ(b.inbox.from(i), kPeerA);
  }
}

TEST_P(TransportTest, AnotherClusterIsRefused) {
  Receiver b(ClusterId(78), 0, kPeerB, GetParam());
  Transport a(kCluster, kPeerA, Members(b.port()), loop_.get());
  for (int i = 0; i < 5; ++i) {
    a.Send(Beat(1));
    EXPECT_FALSE(b.inbox.WaitFor(1, std::chrono::milliseconds(60)));
  }
}

// B's address in the hands of a node that means another one by it.
TEST_P(TransportTest, StreamsForAnotherNodeAreRefused) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  const NodeId other(3);
  std::vector<MemberOptions> members = Members(b.port());
  members[1].id = other;
  Transport to_another(kCluster, kPeerA, members, loop_.get());
  const std::vector<raft::Message> beat{{kPeerA, other, Term(3), raft::Heartbeat{Index(1), 1}}};
  for (int i = 0; i < 5; ++i) {
    to_another.Send(beat);
    EXPECT_FALSE(b.inbox.WaitFor(1, std::chrono::milliseconds(60)));
  }
}

TEST_P(TransportTest, ReconnectsAfterThePeerRestarted) {
  auto b = std::make_unique<Receiver>(kCluster, 0, kPeerB, GetParam());
  const int port = b->port();
  Transport a(kCluster, kPeerA, Members(port), loop_.get());
  a.Send(Beat(1));
  ASSERT_TRUE(b->inbox.WaitFor(1));
  b = nullptr;
  b = std::make_unique<Receiver>(kCluster, port, kPeerB, GetParam());
  // As a leader would: repeat until one arrives.
  bool arrived = false;
  for (int i = 0; i < 200 && !arrived; ++i) {
    a.Send(Beat(2));
    arrived = b->inbox.WaitFor(1, std::chrono::milliseconds(50));
  }
  EXPECT_TRUE(arrived);
}

TEST_P(TransportTest, ForwardIsRefusedWithoutAConnection) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  Transport a(kCluster, kPeerA, Members(b.port()), loop_.get());
  // Nothing was ever sent: whether B is there is not known, so the write must not be given away.
  EXPECT_FALSE(a.Forward(kPeerB, {"x"}, Term(1)));
  a.Send(Beat(1));
  ASSERT_TRUE(b.inbox.WaitFor(1));
  ASSERT_TRUE(Eventually([&] { return a.Forward(kPeerB, {"one", "two"}, Term(1)); }));
  ASSERT_TRUE(b.inbox.WaitFor(2));
  EXPECT_EQ(b.inbox.frames()[1].forward().bound_payloads_size(), 2);
}

TEST_P(TransportTest, WritesOnAnOlderStreamAreDroppedOnceANewerOneHasForwarded) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  size_t frames = 0;
  const auto forward_on = [&](Transport* a, const char* write) {
    a->Send(Beat(1));
    ASSERT_TRUE(Eventually([&] { return a->Forward(kPeerB, {write}, Term(1)); }));
    ASSERT_TRUE(b.inbox.WaitFor(frames += 2));
  };
  Transport older(kCluster, kPeerA, Members(b.port()), loop_.get());
  forward_on(&older, "first");
  Transport newer(kCluster, kPeerA, Members(b.port()), loop_.get());
  forward_on(&newer, "third");
  ASSERT_TRUE(older.Forward(kPeerB, {"second"}, Term(1)));
  // Entries take the same link, so they arrive after the write.
  raft::AppendRequest append;
  append.entries.push_back({Index(1), Term(3), EntryKind::kNoop, nullptr});
  older.Send(std::vector<raft::Message>{{kPeerA, kPeerB, Term(3), append}});
  ASSERT_TRUE(b.inbox.WaitFor(frames + 1));
  EXPECT_FALSE(b.inbox.frames()[frames].has_forward());
}

TEST_P(TransportTest, StoppingWithAPeerThatIsNotThereDoesNotHang) {
  Transport a(kCluster, kPeerA, Members(1), loop_.get());  // nobody listens on port 1
  a.Send(Beat(1));
  a.Stop();
}

// Sends heartbeats, as a leader would, until `inbox` has `n` frames.
bool SendUntilHeard(Transport* from, const raft::Message& message, Inbox* inbox, size_t n) {
  for (int i = 0; i < 200; ++i) {
    from->Send(std::vector<raft::Message>{message});
    if (inbox->WaitFor(n, std::chrono::milliseconds(50))) return true;
  }
  return false;
}

Membership MembersAt(std::map<NodeId, std::string> urls) {
  Membership membership;
  for (const auto& [id, url] : urls) {
    membership.voters.insert(id);
    membership.info[id].peer_urls = {url};
  }
  return membership;
}

TEST_P(TransportTest, AMemberThatWasAddedIsReachedAndAFormerOneStillAnswered) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  Transport a(kCluster, kPeerA, {}, loop_.get());
  a.Send(Beat(1));
  EXPECT_FALSE(a.AddressOf(kPeerB));
  a.SetMembers(MembersAt({{kPeerA, "http://127.0.0.1:1"}, {kPeerB, b.url().ToString()}}));
  EXPECT_FALSE(a.AddressOf(kPeerA)) << "no link to itself";
  EXPECT_EQ(a.AddressOf(kPeerB), b.url());
  ASSERT_TRUE(SendUntilHeard(&a, Beat(2)[0], &b.inbox, 1));
  EXPECT_EQ(b.inbox.frames()[0].heartbeat().read_round(), 2u);
  // Its removal may not be committed yet, and it may be the leader: it is still answered.
  Membership without_b = MembersAt({{kPeerA, "http://127.0.0.1:1"}});
  without_b.removed = {kPeerB};
  a.SetMembers(without_b);
  EXPECT_EQ(a.LinkedContacts(), std::set<NodeId>{kPeerB});
  ASSERT_TRUE(SendUntilHeard(&a, Beat(3)[0], &b.inbox, b.inbox.frames().size() + 1));
}

TEST_P(TransportTest, AMemberIsFollowedToItsNewAddressAndAnUnchangedOneKeepsItsStream) {
  Receiver before(kCluster, 0, kPeerB, GetParam());
  Receiver after(kCluster, 0, kPeerB, GetParam());
  Transport a(kCluster, kPeerA, Members(before.port()), loop_.get());
  ASSERT_TRUE(SendUntilHeard(&a, Beat(1)[0], &before.inbox, 1));
  const auto has_stream = [&] { return a.Forward(kPeerB, {"x"}, Term(1)); };
  ASSERT_TRUE(Eventually(has_stream));
  // No URL of its own: the one of --initial-cluster, where it is connected.
  Membership same;
  same.voters = {kPeerA, kPeerB};
  a.SetMembers(same);
  EXPECT_TRUE(has_stream());
  a.SetMembers(MembersAt({{kPeerA, "http://127.0.0.1:1"}, {kPeerB, after.url().ToString()}}));
  ASSERT_TRUE(SendUntilHeard(&a, Beat(2)[0], &after.inbox, 1));
  EXPECT_EQ(after.inbox.frames()[0].heartbeat().read_round(), 2u);
}

TEST_P(TransportTest, ANodeThatIsNoMemberIsHeardAndAnswered) {
  Receiver at_b(kCluster, 0, kPeerB, GetParam());
  Receiver at_a(kCluster, 0, kPeerA, GetParam());
  // B knows of no member at all, as a node that joins.
  Transport b(kCluster, kPeerB, {}, loop_.get());
  at_b.contact_for = &b;
  Transport a(kCluster, kPeerA, Members(at_b.port()), loop_.get(), at_a.url().ToString());
  ASSERT_TRUE(SendUntilHeard(&a, Beat(1)[0], &at_b.inbox, 1));
  EXPECT_EQ(at_b.inbox.from(0), kPeerA);
  const raft::Message answer{kPeerB, kPeerA, Term(3), raft::HeartbeatResponse{1}};
  ASSERT_TRUE(SendUntilHeard(&b, answer, &at_a.inbox, 1));
  EXPECT_EQ(at_a.inbox.from(0), kPeerB);
  EXPECT_EQ(b.LinkedContacts(), std::set<NodeId>{kPeerA});
}

// Who only contacted us is answered, but a crowd of them costs no more than a few links: those used
// last.
TEST_P(TransportTest, LinksToContactsAreFewAndTheLeastUsedGoes) {
  constexpr uint64_t kLinksMax = 8;
  Transport a(kCluster, kPeerA, {}, loop_.get());
  const auto answer = [&](uint64_t id) {
    a.Send(std::vector<raft::Message>{{kPeerA, NodeId(id), Term(3), raft::HeartbeatResponse{1}}});
  };
  const auto linked = [&] {
    std::set<uint64_t> ids;
    for (const NodeId id : a.LinkedContacts()) ids.insert(id.value());
    return ids;
  };
  for (uint64_t id = 10; id < 10 + kLinksMax; ++id) {
    a.AddContact(NodeId(id), "http://127.0.0.1:1");
    answer(id);
  }
  EXPECT_EQ(linked(), (std::set<uint64_t>{10, 11, 12, 13, 14, 15, 16, 17}));
  answer(10);  // 11 is the one that was not used for longest
  a.AddContact(NodeId(30), "http://127.0.0.1:1");
  EXPECT_EQ(linked().size(), kLinksMax) << "no link before there is something to say";
  answer(30);
  EXPECT_EQ(linked(), (std::set<uint64_t>{10, 12, 13, 14, 15, 16, 17, 30}));
  // Members are no contacts: they don't count, and are not closed for one.
  a.SetMembers(MembersAt({{kPeerA, "http://127.0.0.1:1"}, {kPeerB, "http://127.0.0.1:1"}}));
  answer(11);
  EXPECT_EQ(linked(), (std::set<uint64_t>{10, 11, 13, 14, 15, 16, 17, 30})) << "12 went";
  EXPECT_TRUE(a.AddressOf(kPeerB)) << "the member keeps its link";
}

// Where Transport reports that this node was removed.
struct RemovedReport {
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<std::string> reasons;

  Transport::OnRefused Callback() {
    return [this](const Status& refusal) {
      EXPECT_EQ(refusal.reason(), Reason::kRemoved);
      std::lock_guard lock(mutex);
      reasons.push_back(refusal.message());
      changed.notify_all();
    };
  }
  bool Wait() {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, std::chrono::seconds(30), [this] { return !reasons.empty(); });
  }
};

TEST_P(TransportTest, ARemovedMemberIsCutOffAndLearnsWhy) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  RemovedReport report;
  Transport a(kCluster, kPeerA, Members(b.port()), loop_.get(), "", report.Callback());
  ASSERT_TRUE(SendUntilHeard(&a, Beat(1)[0], &b.inbox, 1));
  Membership without_a;
  without_a.voters = {kPeerB};
  b.service()->SetMembers(without_a);  // not a member, but not removed either: it is heard
  const size_t heard = b.inbox.frames().size();
  ASSERT_TRUE(SendUntilHeard(&a, Beat(2)[0], &b.inbox, heard + 1));
  without_a.removed = {kPeerA};
  b.service()->SetMembers(without_a);  // its open stream ends
  ASSERT_TRUE(report.Wait());
  EXPECT_NE(report.reasons[0].find("removed from the cluster"), std::string::npos)
      << report.reasons[0];
}

TEST_P(TransportTest, ARemovedMemberThatComesBackIsRefused) {
  Receiver b(kCluster, 0, kPeerB, GetParam());
  Membership without_a;
  without_a.voters = {kPeerB};
  without_a.removed = {kPeerA};
  b.service()->SetMembers(without_a);
  RemovedReport report;
  Transport a(kCluster, kPeerA, Members(b.port()), loop_.get(), "", report.Callback());
  a.Send(Beat(1));
  ASSERT_TRUE(report.Wait());
  EXPECT_TRUE(b.inbox.frames().empty());
}

// A server's shutdown does not wait for the last event of its streams, and gRPC aborts the process
// when a stream then starts another operation on a queue that was shut down.
TEST_P(TransportTest, StopsAmongOpenStreams) {
  for (int round = 0; round < 30; ++round) {
    PeerHandlers handlers;
    handlers.on_batch = [](NodeId, peer::v1::FrameBatch&&) {
      const auto until =
          std::chrono::steady_clock::now() + std::chrono::microseconds(200);  // much to do
      while (std::chrono::steady_clock::now() < until) {
      }
    };
    auto peer = std::make_unique<ListeningPeer>(ClusterId(1), NodeId(2), handlers, 0, GetParam());
    std::vector<std::unique_ptr<Transport>> senders;
    for (uint64_t id = 10; id < 30; ++id) {
      const std::vector<MemberOptions> members = {{"b", NodeId(2), peer->url()}};
      senders.push_back(
          std::make_unique<Transport>(ClusterId(1), NodeId(id), members, loop_.get()));
    }
    for (int i = 0; i < 20; ++i) {
      for (const auto& sender : senders) {
        sender->Send(std::vector<raft::Message>{
            {NodeId(1), NodeId(2), Term(1), raft::Heartbeat{Index(1), 1}}});
      }
    }
    peer = nullptr;
  }
}

INSTANTIATE_TEST_SUITE_P(Streams, TransportTest,
                         testing::Values(Reads::kOnEventLoop, Reads::kWithGrpc),
                         [](const auto& test) {
                           return test.param == Reads::kOnEventLoop ? "OnEventLoop" : "WithGrpc";
                         });

TEST(PeerHash, AnswersAndErrorsCross) {
  Receiver b(kCluster);
  HashKvQuestion question{kCluster, kPeerA, kPeerB, b.url(), 7};
  const auto answer = AskHashKv(question);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(*answer, (HashKvAnswer{0xabcdef0123456789, 7, Index(44), 9, 2, 8, Index(43)}));
  question.revision = 10;
  const auto standing = AskHashKv(question);
  ASSERT_TRUE(standing.ok()) << standing.status();
  EXPECT_EQ(*standing, (HashKvAnswer{0, 0, Index(44), 9, 2}));
  question.revision = 13;
  EXPECT_EQ(AskHashKv(question).status().code(), Code::kCorruption);
  question.cluster = ClusterId(78);
  EXPECT_EQ(AskHashKv(question).status().code(), Code::kFailedPrecondition);
}

}  // namespace
}  // namespace raftkv::server
