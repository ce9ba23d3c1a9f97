// A node that is to join, against members that answer over loopback.

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "server/peer/recovery_calls.h"
#include "server/peer/standing_codec.h"
#include "server/peer_node.h"
#include "start/decide.h"
#include "start/rules.h"

namespace raftkv::server {
namespace {

const std::vector<Url> kOwn = {{"127.0.0.1", 7001}, {"127.0.0.1", 7002}};

using start::ClusterMember;

struct JoinedCluster {
  ClusterId cluster;
  NodeId self;
  NodeId leader;
  std::vector<ClusterMember> members;
};

peer::v1::MembersResponse ResponseWith(const JoinedCluster& cluster) {
  peer::v1::MembersResponse response;
  response.set_cluster(cluster.cluster.value());
  response.set_history(EncodeClusterHistory({}));
  response.set_from(cluster.self.value());
  response.set_leader(cluster.leader.value());
  for (const ClusterMember& member : cluster.members) {
    auto* out = response.add_members();
    out->set_id(member.id.value());
    out->set_name(member.name);
    for (const std::string& url : member.peer_urls) out->add_peer_urls(url);
    out->set_learner(member.learner);
    out->set_removed(member.removed);
  }
  return response;
}

PeerHandlers WithLeader() {
  PeerHandlers handlers;
  handlers.standing = [](const auto&) { return EncodeStanding({.leader = NodeId(1)}, 0); };
  return handlers;
}

class AskedMember {
 public:
  explicit AskedMember(const JoinedCluster& knows)
      : peer_(knows.cluster, knows.self, [&knows] {
          PeerHandlers handlers = WithLeader();
          handlers.members = [knows](const PeerHandlers::MembersDone& done) {
            done(ResponseWith(knows));
          };
          return handlers;
        }()) {}

  Url url() const { return peer_.url(); }

 private:
  ListeningPeer peer_;
};

// What member `self` knows while member 1 leads, without us.
JoinedCluster Knows(uint64_t self) {
  return {ClusterId(9),
          NodeId(self),
          NodeId(1),
          {{NodeId(1), "a", {"http://127.0.0.1:7101"}, false, false},
           {NodeId(2), "b", {"http://127.0.0.1:7001"}, false, false}}};
}

ClusterMember Us(bool removed) {
  // The URLs in another order: it is the set that counts.
  return {NodeId(5), "", {"http://127.0.0.1:7002", "http://127.0.0.1:7001"}, true, removed};
}

// Asks once, and decides as an empty node with --initial-cluster-state existing whose time is up.
StatusOr<JoinedCluster> AskToJoin(const std::vector<Url>& ask, const std::stop_token& stop = {}) {
  start::Facts facts{.waited_ms = start::kMajorityPatienceMs};
  facts.flags.state = start::InitialState::kExisting;
  for (const Url& url : kOwn) facts.flags.peer_urls.push_back(url.ToString());
  start::Questions questions;
  for (const Url& url : ask)
    start::AddUrls({url.ToString()}, facts.flags.peer_urls, &questions.urls);
  const MemberIdentity identity;
  RAFTKV_ASSIGN_OR_RETURN(facts.peers, RecoveryCalls(identity, {}, {}, {}, stop).Ask(questions));
  const start::Decision decision = start::Decide(facts);
  if (decision.action == start::Action::kWait) return start::ErrWaits(decision.wait);
  if (decision.action != start::Action::kJoin) return Status(decision.code, decision.why);
  const start::Peer& peer = facts.peers->at(decision.peer);
  return JoinedCluster{peer.standing->history.cluster,
                       start::FindMember(peer, facts.flags.peer_urls)->id, peer.standing->leader,
                       peer.members};
}

TEST(AskToJoin, FindsItselfByItsPeerUrls) {
  JoinedCluster knows = Knows(1);
  knows.members.push_back(Us(false));
  AskedMember member(knows);
  const auto joined = AskToJoin({kOwn[0], member.url()});
  ASSERT_TRUE(joined.ok()) << joined.status();
  EXPECT_EQ(joined->cluster, ClusterId(9));
  EXPECT_EQ(joined->self, NodeId(5));
  EXPECT_EQ(joined->members, knows.members);
}

TEST(AskToJoin, AMemberThatLagsBehindDoesNotSettleIt) {
  JoinedCluster knows = Knows(1);
  knows.members.push_back(Us(false));
  AskedMember leader(knows);
  AskedMember lagging(Knows(2));
  const auto joined = AskToJoin({lagging.url(), leader.url()});
  ASSERT_TRUE(joined.ok()) << joined.status();
  EXPECT_EQ(joined->self, NodeId(5));
}

TEST(AskToJoin, OneThatWasNotAddedIsToldToBe) {
  AskedMember leader(Knows(1));  // it has a member with one of our URLs, but not with both
  const auto joined = AskToJoin({leader.url()});
  EXPECT_EQ(joined.status().code(), Code::kNotFound);
  EXPECT_NE(joined.status().message().find("member add"), std::string::npos);
}

TEST(AskToJoin, OneThatWasRemovedLearnsIt) {
  JoinedCluster knows = Knows(1);
  knows.members.push_back(Us(true));
  AskedMember leader(knows);
  const auto joined = AskToJoin({leader.url()});
  EXPECT_EQ(joined.status().code(), Code::kFailedPrecondition);
  EXPECT_NE(joined.status().message().find("was removed"), std::string::npos);
}

// Members are added as learners and vote once they have the data: one that votes had a directory.
TEST(AskToJoin, OneThatVotesHasLostItsDirectory) {
  JoinedCluster knows = Knows(1);
  knows.members.push_back(Us(false));
  knows.members.back().learner = false;
  AskedMember leader(knows);
  const auto joined = AskToJoin({leader.url()});
  EXPECT_EQ(joined.status(), start::ErrWaits(start::Wait::kLostData));
}

// Whether nobody is there or somebody does not answer.
TEST(AskToJoin, GivesUpWhenAStopIsRequested) {
  std::promise<PeerHandlers::MembersDone> asked;
  PeerHandlers handlers = WithLeader();
  handlers.members = [&asked](const PeerHandlers::MembersDone& done) { asked.set_value(done); };
  ListeningPeer silent(ClusterId(9), NodeId(1), std::move(handlers));
  std::stop_source stop;
  PeerHandlers::MembersDone answer;
  std::thread stopper([&] {
    answer = asked.get_future().get();
    stop.request_stop();
  });
  const auto joined = AskToJoin({silent.url()}, stop.get_token());
  stopper.join();
  answer(ResponseWith(Knows(1)));  // every call wants one
  EXPECT_EQ(joined.status().code(), Code::kCancelled);
  EXPECT_EQ(AskToJoin({{"127.0.0.1", 1}}, stop.get_token()).status().code(), Code::kCancelled);
}

TEST(AskToJoin, NobodyThere) {
  const auto joined = AskToJoin({{"127.0.0.1", 1}});
  EXPECT_EQ(joined.status().code(), Code::kUnavailable);
  EXPECT_EQ(AskToJoin(kOwn).status().code(), Code::kInvalidArgument);
}

}  // namespace
}  // namespace raftkv::server
