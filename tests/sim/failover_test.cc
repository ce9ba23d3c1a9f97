// What clients see when the leader fails. Each message takes a fixed time, and nothing else takes any.

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <map>
#include <set>

#include "sim/bare_node.h"
#include "sim/node/node.h"
#include "store/records/command.h"

namespace raftkv::sim {
namespace {

// Members 1 to `size`, of which the first leads.
class SteppedCluster {
 public:
  explicit SteppedCluster(int size) {
    spdlog::set_level(spdlog::level::off);
    NodeOptions options;
    options.is_timed = true;
    options.request_timeout_us = 7'000'000;
    for (int id = 1; id <= size; ++id) all_.voters.insert(NodeId(id));
    for (int id = 1; id <= size; ++id) {
      nodes_[id] = std::make_unique<SimNode>(NodeId(id), options, id);
      Run(17);  // so that they don't tick together
      EXPECT_TRUE(StartBare(&node(id), all_, &nobody_).ok());
    }
    Until([this] { return Leader() != 0; });
    Lead(1);
  }

  SimNode& node(int id) { return *nodes_.at(id); }
  int Leader() {
    for (const auto& [id, each] : nodes_) {
      if (!cut_off.contains(id) && each->core().role() == raft::Role::kLeader) return id;
    }
    return 0;
  }
  void Lead(int id) {
    Run(300);
    node(Leader()).TransferLeadership(NodeId(id));
    Until([&] { return Leader() == id; });
    Run(300);
  }
  void Restart(int id) {
    node(id).Crash(CrashKind::kProcess);
    EXPECT_TRUE(StartBare(&node(id), all_, &nobody_).ok());
  }
  void FindFirstGone(int finder) {
    if (node(finder).OnStreamEnded(NodeId(1))) node(finder).OnPeerGone(NodeId(1));
  }

  uint64_t Write(int at, store::CommandType type, const google::protobuf::MessageLite& body) {
    ++last_request_;
    node(at).Write(last_request_,
                   store::EncodeCommand(type, last_request_, {}, body.SerializeAsString()));
    return last_request_;
  }
  uint64_t Put(int at, size_t bytes = 0) {
    etcdserverpb::PutRequest put;
    put.set_key("k");
    put.mutable_value()->resize(bytes);
    return Write(at, store::CommandType::kPut, put);
  }
  uint64_t Read(int at) {
    node(at).ReadKey(++last_request_, "k");
    return last_request_;
  }
  void Grant(int64_t ttl_s) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(ttl_s);
    Await(Write(1, store::CommandType::kLeaseGrant, grant));
  }
  uint64_t Renew(int at) {
    node(at).RenewLease(++last_request_, kLease);
    return last_request_;
  }
  bool RenewsAtOnce(int at) {
    const uint64_t request = Renew(at);
    Run(25);
    return answers.contains(request) && answers[request].lease_ttl_s > 0;
  }

  // These two return the milliseconds that have passed.
  int Await(uint64_t request, Code expected = Code::kOk) {
    const int took = Until([&] { return answers.contains(request); });
    EXPECT_EQ(answers[request].status.code(), expected);
    return took;
  }
  int Until(const std::function<bool()>& holds) {
    int took = 0;
    for (; !holds() && took < 10'000; ++took) Run(1);
    EXPECT_TRUE(holds());
    return took;
  }
  void Run(int ms) {
    for (; ms > 0; --ms) {
      now_us_ += 1000;
      for (const auto& [id, each] : nodes_) each->clock() = {now_us_, now_us_};
      while (!packets_.empty() && packets_.begin()->first <= now_us_) {
        Deliver(packets_.extract(packets_.begin()).mapped());
      }
      for (const auto& [id, each] : nodes_) {
        if (each->up()) Turn(each.get());
      }
    }
  }
  template <typename Body>
  int DeliverHeld() {
    int count = 0;
    for (const Packet& packet : std::exchange(held_, {})) {
      if (!std::holds_alternative<Body>(packet.body)) continue;
      node(static_cast<int>(packet.to.value())).Receive(packet);
      ++count;
    }
    return count;
  }

  static constexpr int64_t kLease = 7;
  std::set<int> cut_off;  // their messages are held, in both directions
  uint64_t delay_ms = 1;
  bool applies = true;
  std::map<uint64_t, Answer> answers;

 private:
  void Deliver(const Packet& packet) {
    const int to = static_cast<int>(packet.to.value());
    if (cut_off.contains(to) || cut_off.contains(static_cast<int>(packet.from.value()))) {
      held_.push_back(packet);
    } else {
      node(to).Receive(packet);
    }
  }
  void Turn(SimNode* each) {
    each->Wake();
    if (each->HasLogWork()) each->WriteLog();
    while (applies && each->HasApplyWork()) each->ApplySome();
    if (each->HasReports()) each->Report();
    for (Packet& packet : each->TakeOutbox())
      packets_.emplace(now_us_ + delay_ms * 1000, std::move(packet));
    for (const Answer& answer : each->TakeAnswers()) answers[answer.request] = answer;
  }

  NodeObserver nobody_;
  Membership all_;
  std::map<int, std::unique_ptr<SimNode>> nodes_;
  std::multimap<uint64_t, Packet> packets_;
  std::vector<Packet> held_;
  uint64_t now_us_ = 0;
  uint64_t last_request_ = 0;
};

TEST(Failover, ADeadLeaderIsReplacedInOneTermWhoeverLagsOrNoticesFirst) {
  for (const int size : {3, 5}) {
    SteppedCluster cluster(size);
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      SCOPED_TRACE(testing::Message() << size << " members, round " << seed);
      Rng rng(seed);
      cluster.delay_ms = seed % 4 == 0 ? 30 : 1;
      cluster.cut_off = {static_cast<int>(rng.Between(2, size + 1))};
      cluster.Await(cluster.Put(1));
      const Term term = cluster.node(1).core().term();
      cluster.cut_off = {1};
      const uint64_t put = cluster.Put(2);
      const auto first = static_cast<int>(rng.Below(size));
      for (int i = 0; i < size; ++i) {
        cluster.FindFirstGone(1 + (first + size - i) % size);
        cluster.Run(static_cast<int>(rng.Below(20)));
      }
      EXPECT_LT(cluster.Await(put), 130 + 16 * static_cast<int>(cluster.delay_ms));
      EXPECT_EQ(cluster.node(2).core().term(), term + 1);
      cluster.cut_off.clear();
      cluster.Lead(1);
    }
  }
}

TEST(Failover, ALeaderThatIsRestartedBeforeAnybodyLooksIsReplacedToo) {
  SteppedCluster cluster(3);
  cluster.Restart(1);
  cluster.Run(2);
  for (const int id : {2, 3}) cluster.node(id).OnStreamEnded(NodeId(1));
  EXPECT_LT(cluster.Await(cluster.Put(3)), 50);
}

TEST(Failover, ResetsAndAMistakenMinorityDoNotDeposeALiveLeader) {
  SteppedCluster cluster(5);
  const Term term = cluster.node(1).core().term();
  for (int id = 2; id <= 5; ++id) EXPECT_TRUE(cluster.node(id).OnStreamEnded(NodeId(1)));
  cluster.Run(5);
  // The leader has answered meanwhile, so these findings are out of date.
  for (int id = 2; id <= 5; ++id) cluster.node(id).OnPeerGone(NodeId(1));
  for (int i = 0; i < 100; ++i) {
    for (const int id : {2, 3}) cluster.FindFirstGone(id);
    cluster.Run(25);
  }
  cluster.Run(300);  // it has been without a leader for so long that it sends its clients away
  cluster.Await(cluster.Put(2));
  EXPECT_EQ(cluster.node(2).core().term(), term);
}

// Has the others take the leader for gone, just after a majority has confirmed it.
void RejectLiveLeader(SteppedCluster* cluster) {
  cluster->Grant(2);
  cluster->Run(1100);
  cluster->Await(cluster->Renew(1));
  cluster->cut_off = {1};
  for (const int id : {2, 3}) cluster->FindFirstGone(id);
  EXPECT_LT(cluster->Await(cluster->Put(3)), 50);
}

TEST(Failover, ALeaderBehindAFirewallServesNoReadAndItsRenewalsHold) {
  SteppedCluster cluster(3);
  RejectLiveLeader(&cluster);
  const uint64_t read = cluster.Read(1);
  int renewals = 0;
  while (cluster.RenewsAtOnce(1)) ++renewals;
  EXPECT_GT(renewals, 30);
  EXPECT_GE(cluster.Until(
                [&] { return !cluster.node(2).store().FindLease(SteppedCluster::kLease).value(); }),
            2000 - 2 * 25);
  EXPECT_FALSE(cluster.answers.contains(read));
}

TEST(Failover, ALeaderBehindAFirewallRenewsNoLeaseThatWasRevoked) {
  for (const int at : {2, 3}) {
    SteppedCluster cluster(3);
    RejectLiveLeader(&cluster);
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(SteppedCluster::kLease);
    const uint64_t request = cluster.Write(at, store::CommandType::kLeaseRevoke, revoke);
    EXPECT_LT(cluster.Await(cluster.Put(at)), 20) << "other writes don't wait";
    EXPECT_LT(cluster.Await(request), 1200);
    EXPECT_FALSE(cluster.RenewsAtOnce(1));
  }
}

TEST(Failover, ASuccessorThatMissedTheQuickElectionHoldsRevocationsBackToo) {
  SteppedCluster cluster(5);
  cluster.Grant(2);
  cluster.Run(1100);
  cluster.Await(cluster.Renew(1));
  cluster.cut_off = {1};
  for (const int id : {2, 3, 4}) cluster.FindFirstGone(id);
  EXPECT_LT(cluster.Await(cluster.Put(3)), 100);
  cluster.node(cluster.Leader()).TransferLeadership(NodeId(5));
  cluster.Until([&] { return cluster.Leader() == 5; });
  ASSERT_TRUE(cluster.RenewsAtOnce(1));
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(SteppedCluster::kLease);
  EXPECT_LT(cluster.Await(cluster.Write(5, store::CommandType::kLeaseRevoke, revoke)), 1200);
  EXPECT_FALSE(cluster.RenewsAtOnce(1));
}

TEST(Failover, ALeaderThatIsCutOffWhileItHandsOverRenewsNoLeaseThatWasRevoked) {
  SteppedCluster cluster(3);
  cluster.Grant(60);
  cluster.Run(1100);
  cluster.Await(cluster.Renew(1));
  cluster.node(1).TransferLeadership(NodeId(2));
  cluster.Until([&] { return cluster.node(2).core().role() != raft::Role::kFollower; });
  cluster.cut_off = {1};
  ASSERT_TRUE(cluster.RenewsAtOnce(1));
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(SteppedCluster::kLease);
  EXPECT_LT(cluster.Await(cluster.Write(2, store::CommandType::kLeaseRevoke, revoke)), 1200);
  EXPECT_FALSE(cluster.RenewsAtOnce(1));
}

TEST(Failover, RenewalsDoNotWaitForApplyEvenIfTheyMustClearACheckpoint) {
  SteppedCluster cluster(3);
  cluster.Grant(600);
  SimNode& first = cluster.node(1);
  const store::Lease lease = *first.store().FindLease(SteppedCluster::kLease).value();
  const std::string checkpoint =
      store::EncodeLeaseCheckpoint({first.core().term(), {{lease.id, lease.granted, 300}}});
  first.Write(1000,
              store::EncodeCommand(store::CommandType::kLeaseCheckpoint, 1000, {}, checkpoint));
  cluster.Run(100);
  ASSERT_EQ(first.store().FindLease(lease.id).value()->remaining_s, 300);
  cluster.applies = false;
  cluster.Put(1);
  cluster.Lead(2);
  for (const int at : {1, 2, 3}) EXPECT_TRUE(cluster.RenewsAtOnce(at));
  cluster.applies = true;
  cluster.Until([&] { return first.store().FindLease(lease.id).value()->remaining_s == 0; });
}

TEST(Failover, WhatWaitsForASilentLeaderIsAnsweredRightAfterTheElectionAndAppliedOnce) {
  SteppedCluster cluster(3);
  cluster.Grant(60);
  // The cut comes at each stage of a write's way.
  for (int ms = 0; ms < 8; ++ms) {
    const int64_t before = cluster.node(1).store().revision();
    const std::vector<uint64_t> requests{cluster.Put(2),  cluster.Put(3),   cluster.Read(2),
                                         cluster.Read(3), cluster.Renew(2), cluster.Renew(3)};
    cluster.Run(ms);
    cluster.cut_off = {1};
    cluster.Until([&] { return cluster.Leader() != 0; });
    int took = 0;
    for (const uint64_t request : requests) took += cluster.Await(request);
    EXPECT_LT(took, 30) << ms;
    cluster.cut_off.clear();
    cluster.Lead(1);
    const int late = cluster.DeliverHeld<ForwardedWrites>();
    EXPECT_TRUE(ms > 0 || late == 2);
    cluster.Run(200);
    EXPECT_EQ(cluster.node(1).store().revision(), before + 2) << ms;
  }
}

TEST(Failover, AMemberThatLagsGetsTheLogInPiecesAndGainsUnderAnyLoad) {
  SteppedCluster cluster(3);
  const auto held = [&](int id) { return cluster.node(id).core().last_index(); };
  cluster.cut_off = {3};
  for (int i = 0; i < 60; ++i) cluster.Await(cluster.Put(1, 64 << 10));
  cluster.cut_off.clear();
  Index before = held(3);
  cluster.Until([&] {
    EXPECT_LE(held(3) - std::exchange(before, held(3)), 5u);
    return held(1) - held(3) < 40;
  });
  for (int ms = 0; ms < 30; ++ms) {
    for (int i = 0; i < 3; ++i) cluster.Put(1, 64 << 10);
    cluster.Run(1);
  }
  EXPECT_LE(held(1) - held(3), 6u);
}

}  // namespace
}  // namespace raftkv::sim
