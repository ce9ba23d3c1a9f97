// Sends revisions that are too large for memory, and fills the memory for watches.
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "server/watch/hub_node.h"

namespace raftkv::server {
namespace {

class LargeRevisionTest : public testing::Test {
 protected:
  static constexpr int kKeys = 400;
  static constexpr char kAll[] = "key: 'k' range_end: 'l' prev_kv: true ";

  static WatchHubOptions Streaming() {
    WatchHubOptions options;
    options.revision_bytes_max = 20 << 10;
    options.step_bytes_max = 8 << 10;
    options.limits.fragment_bytes = 150 << 10;
    options.limits.stream_bytes_max = 100 << 10;
    options.limits.events_bytes_max = 1 << 20;
    return options;
  }
  static void Fill(HubNode* node) {
    for (int i = 0; i < kKeys; ++i) {
      node->node.Append(store::CommandType::kPut,
                        store::PutOf("k" + std::to_string(1000 + i), std::string(800 + i, 'v')));
    }
    node->node.ApplyPending();
  }
  FakeClient* Watcher(HubNode* node, const std::string& request) {
    FakeClient* const client = &clients_.emplace_back();
    node->Open(client);
    node->Create(client, request);
    node->Acknowledge(client);
    client->responses.erase(client->responses.begin());
    return client;
  }
  // Returns the events that a client would act on: not those of fragments without their end.
  static std::vector<std::string> EventsOf(const FakeClient* client) {
    std::vector<std::string> events;
    size_t whole = 0;
    for (const auto& response : client->responses) {
      for (const auto& event : response.events()) events.push_back(event.SerializeAsString());
      if (!response.fragment()) whole = events.size();
    }
    events.resize(whole);
    return events;
  }

  LargeRevisionTest() { Fill(&node_); }

  HubNode node_{Streaming()};
  std::deque<FakeClient> clients_;
};

TEST_F(LargeRevisionTest, EveryKindOfWatchGetsWhatItWouldGetFromMemory) {
  const auto run = [this](HubNode* node) {
    std::vector<FakeClient*> watchers;
    const std::string from = " start_revision: " + std::to_string(node->Revision() + 1);
    const auto add_watchers = [&] {
      for (const char* keys : {"key: 'k' range_end: 'l' ", "key: 'k1002' range_end: 'k1300' ",
                               "key: 'k1200' range_end: '\\0' ", "key: 'k1001' ", "key: 'k2' "}) {
        for (const char* kind : {"prev_kv: true", "", "prev_kv: true fragment: true",
                                 "filters: NOPUT", "prev_kv: true filters: NODELETE"}) {
          watchers.push_back(Watcher(node, keys + (kind + from)));
        }
      }
    };
    add_watchers();
    node->node.Apply(store::CommandType::kTxn, store::Proto<etcdserverpb::TxnRequest>(R"(
        success { request_put { key: 'k2' value: 'before' } }
        success { request_delete_range { key: 'k1' range_end: 'k2' } }
        success { request_put { key: 'k3' value: 'after' } })"));
    node->node.Put("k1001", "again");
    node->Settle(watchers);
    add_watchers();
    node->Settle(watchers);
    EXPECT_EQ(node->hub.stats().behind + node->hub.stats().event_bytes, 0u);
    return watchers;
  };
  HubNode in_memory;
  Fill(&in_memory);
  const std::vector<FakeClient*> expected = run(&in_memory);
  const std::vector<FakeClient*> got = run(&node_);
  for (size_t i = 0; i < got.size(); ++i)
    EXPECT_TRUE(EventsOf(got[i]) == EventsOf(expected[i])) << "watcher " << i;
  EXPECT_EQ(expected[0]->streamed, 0u);
  EXPECT_EQ(got[0]->streamed, 1u);
  EXPECT_EQ(got[0]->responses.at(0).events_size(), kKeys + 2);
  EXPECT_EQ(got[2]->streamed, 3u) << "in fragments";
}

TEST_F(LargeRevisionTest, WatchesOfOtherKeysDoNotWaitUntilItIsMeasured) {
  FakeClient* const concerned = Watcher(&node_, kAll);
  FakeClient* const other = Watcher(&node_, "key: 'other' prev_kv: true");
  node_.numbers_only = true;
  node_.node.Delete("k", "l");
  node_.node.Put("other", "v");
  node_.TakeChanges();
  for (int i = 0; i < 5; ++i) node_.FinishRead();
  EXPECT_EQ(EventsOf(other).size(), 1u);
  EXPECT_TRUE(concerned->responses.empty());
}

TEST_F(LargeRevisionTest, WatchesOutsideTheKeysOfASlicedRevisionStayLive) {
  HubNode node(Streaming(), nullptr, {.first_slice_bytes = 8 << 10, .slice_bytes = 8 << 10});
  Fill(&node);
  for (const char* keys :
       {"key: 'a' range_end: 'k1000'", "key: 'k1399a' range_end: '\\0'", "key: 'k'"})
    Watcher(&node, keys);
  std::vector<FakeClient*> concerned;
  for (const char* keys :
       {"key: 'a' range_end: 'k1001'", "key: 'k1399' range_end: '\\0'", "key: 'k1200'"})
    concerned.push_back(Watcher(&node, keys));
  node.node.Delete("k", "l");
  node.TakeChanges();
  EXPECT_EQ(node.hub.stats().behind, concerned.size());
  node.Settle(concerned);
  for (const FakeClient* client : concerned) EXPECT_EQ(EventsOf(client).size(), 1u);
}

TEST_F(LargeRevisionTest, SlowClientsTakeTurnsWithinTheMemoryForEvents) {
  std::vector<FakeClient*> slow;
  for (int i = 0; i < 20; ++i) slow.emplace_back(Watcher(&node_, kAll))->is_stalled = true;
  node_.node.Delete("k", "l");
  node_.Settle({});
  EXPECT_LE(node_.hub.stats().event_bytes, Streaming().limits.events_bytes_max);
  EXPECT_GT(node_.hub.stats().behind, 10u);
  node_.hub.Close(slow.front(), {Code::kCancelled, "the client has gone"});
  slow.erase(slow.begin());
  node_.Settle(slow);
  for (const FakeClient* client : slow) EXPECT_EQ(std::ssize(EventsOf(client)), kKeys);
  EXPECT_LT(node_.entries_read, 2u * kKeys) << "it is measured once for all";
}

TEST_F(LargeRevisionTest, ACompactionAtAnyMomentNeverLeavesHalfOfIt) {
  for (const int beyond : {0, 1}) {
    for (const bool is_measured : {false, true}) {
      Fill(&node_);
      FakeClient* const client = Watcher(&node_, kAll + std::string("fragment: true"));
      node_.node.Delete("k", "l");
      node_.node.Put("other", "v");
      while (!node_.waiting.empty()) node_.TakeChanges();
      for (int i = 0; i < 20; ++i) node_.FinishRead();
      if (is_measured) node_.Settle({});
      EXPECT_EQ(client->responses.size(), is_measured ? 1u : 0u);
      etcdserverpb::CompactionRequest compaction;
      compaction.set_revision(node_.Revision() - 1 + beyond);
      node_.node.Apply(store::CommandType::kCompact, compaction);
      node_.node.CompactAll();
      node_.Pass(std::chrono::minutes(6));  // the history is held no longer
      node_.Settle({client});
      EXPECT_TRUE(EventsOf(client).empty());
      if (!is_measured && beyond == 1) {
        EXPECT_EQ(client->responses.at(0).compact_revision(), compaction.revision());
      } else {
        EXPECT_EQ(client->cut_off.value().code(), Code::kUnavailable);
      }
      node_.hub.Close(client, {Code::kCancelled, "the client has gone"});
    }
  }
}

TEST_F(LargeRevisionTest, ACompactionSparesLiveWatchesUntilTheyStall) {
  HubNode node(Streaming(), nullptr, {.first_slice_bytes = 8 << 10, .slice_bytes = 8 << 10});
  Fill(&node);
  FakeClient* const reading = Watcher(&node, kAll);
  Watcher(&node, kAll)->is_stalled = true;
  node.node.Delete("k", "l");
  const int64_t deleted_at = node.Revision();
  for (int i = 0; i < 3; ++i) {
    node.node.Put("k1", "v");
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(node.Revision());
    node.node.Apply(store::CommandType::kCompact, compaction);
    node.node.CompactAll();
  }
  node.Settle({reading});
  ASSERT_EQ(std::ssize(EventsOf(reading)), kKeys + 3);
  EXPECT_EQ(reading->responses.at(0).events(0).prev_kv().value().size(), 800u);
  EXPECT_TRUE(node.node.store().held_history()->Find(deleted_at).has_value());
  node.Pass(std::chrono::seconds(6));
  EXPECT_FALSE(node.node.store().held_history()->Find(deleted_at).has_value());
}

TEST_F(LargeRevisionTest, ACompactionThatOvertakesTheHubLosesNoPreviousValue) {
  for (const int beyond : {0, 1}) {
    for (const bool is_removed : {false, true}) {
      HubNode node(Streaming());
      Fill(&node);
      FakeClient* const client = Watcher(&node, kAll);
      node.node.Delete("k", "l");
      node.node.Put("other", "v");
      node.node.Compact(node.Revision() - 1 + beyond);
      if (is_removed) node.node.CompactAll();
      node.Settle({client});
      ASSERT_EQ(std::ssize(EventsOf(client)), kKeys);
      for (const auto& event : client->responses.at(0).events()) {
        ASSERT_GE(event.prev_kv().value().size(), 800u);
      }
      EXPECT_FALSE(node.node.store().held_history()->Find(node.Revision()).has_value());
    }
  }
}

TEST_F(LargeRevisionTest, ACompactionSparesAWatchThatReadsAgainAfterAPause) {
  FakeClient* const client = Watcher(&node_, kAll + std::string("fragment: true"));
  node_.node.Delete("k", "l");
  node_.node.Put("other", "v");
  node_.Settle({});
  node_.Pass(std::chrono::minutes(6));
  node_.Acknowledge(client);
  ASSERT_TRUE(client->responses.back().fragment());
  node_.node.Compact(node_.Revision());
  node_.node.CompactAll();
  node_.Settle({client});
  EXPECT_EQ(std::ssize(EventsOf(client)), kKeys);
}

TEST_F(LargeRevisionTest, ALostPermissionCancelsTheWatchAfterTheLastFragment) {
  FakeClient* const client = Watcher(&node_, kAll + std::string("fragment: true"));
  node_.node.Delete("k", "l");
  node_.Settle({});
  ASSERT_TRUE(client->responses.at(0).fragment());
  node_.hub.CancelForbidden(
      client, [](const WatchedKeys&) { return false; }, ErrPermissionDenied());
  node_.node.Put("k1", "secret");
  node_.Settle({client});
  EXPECT_EQ(std::ssize(EventsOf(client)), kKeys);
  EXPECT_TRUE(client->responses.back().canceled());
}

TEST_F(LargeRevisionTest, OneThatExceedsAMessageNeedsFragments) {
  WatchHubOptions options = Streaming();
  options.limits.response_bytes_max = 200 << 10;
  HubNode node(options);
  Fill(&node);
  FakeClient* const whole = Watcher(&node, kAll);
  FakeClient* const in_fragments = Watcher(&node, kAll + std::string("fragment: true"));
  node.node.Delete("k", "l");
  node.Settle({whole, in_fragments});
  EXPECT_NE(whole->responses.at(0).cancel_reason().find("watch with fragment"), std::string::npos);
  EXPECT_EQ(std::ssize(EventsOf(in_fragments)), kKeys);
}

TEST(WatchBudgetTest, KeysAndStreamsCountUntilTheyEnd) {
  const MemoryBudget budget(64 << 20, 0, [] { return uint64_t{0}; });
  WatchHubOptions options;
  options.memory = &budget;
  HubNode node(options);
  std::deque<FakeClient> clients(1);
  FakeClient* const greedy = &clients.front();
  node.Open(greedy);
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(std::string(100 << 10, 'k'));
  for (int i = 0; i < 100; ++i) {
    node.Request(greedy, request);
    node.Acknowledge(greedy);
  }
  EXPECT_FALSE(greedy->responses.at(40).canceled());
  EXPECT_NE(greedy->responses.back().cancel_reason().find("limit of 64 MiB"), std::string::npos);
  for (int i = 0; i < 100; ++i) node.Open(&clients.emplace_back());
  EXPECT_EQ(clients.back().finished.value().code(), Code::kUnavailable);

  node.hub.Close(greedy, {Code::kCancelled, "the client has gone"});
  node.Open(&clients.emplace_back());
  node.Request(&clients.back(), request);
  EXPECT_FALSE(clients.back().responses.at(0).canceled());
}

}  // namespace
}  // namespace raftkv::server
