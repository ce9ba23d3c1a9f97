// The hub of all watches on a real store, with time and reads driven by hand.
//
// The random test gives many watches to clients that read when they like, while keys change, old
// revisions are compacted and some changes reach the hub only as numbers. What each watch got is then
// compared with what reads of the store at every revision showed.
//   RAFTKV_SEED=n   runs that seed alone; RAFTKV_SEEDS=n runs so many
#include "server/watch/watch_hub.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <map>
#include <optional>

#include "common/etcd_errors.h"
#include "server/watch/hub_node.h"
#include "store/random_requests.h"
#include "store/store_harness.h"

namespace raftkv::server {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using store::CommandType;

class WatchHubTest : public testing::Test {
 protected:
  WatchHubTest() {
    node_.hub.Open(&client_, false);
    node_.hub.Work();
  }
  void Settle() { node_.Settle({&client_}); }
  // The responses since the last call, in short: "created 0 @1", "0 @2 put a=1 (was 0)".
  std::string News() {
    std::string out;
    for (const WatchResponse& response : client_.responses) {
      out +=
          std::to_string(response.watch_id()) + " @" + std::to_string(response.header().revision());
      if (response.created()) out += " created";
      if (response.canceled()) out += " canceled";
      if (response.compact_revision() > 0) {
        out += " compacted " + std::to_string(response.compact_revision());
      }
      if (response.fragment()) out += " fragment";
      if (!response.cancel_reason().empty()) out += " " + response.cancel_reason();
      for (const mvccpb::Event& event : response.events()) {
        out += event.type() == mvccpb::Event::PUT
                   ? " " + event.kv().key() + "=" + event.kv().value()
                   : " del " + event.kv().key();
        if (event.has_prev_kv()) out += "(" + event.prev_kv().value() + ")";
      }
      out += "\n";
    }
    client_.responses.clear();
    return out;
  }

  HubNode node_;
  FakeClient client_;
};

TEST_F(WatchHubTest, SendsWhatHappensAfterTheWatchWasMade) {
  node_.node.Put("a", "0");
  node_.Create(&client_, "key: 'a' prev_kv: true");
  node_.node.Put("a", "1");
  node_.node.Put("b", "1");
  node_.node.Delete("a");
  Settle();
  EXPECT_EQ(News(), "0 @2 created\n0 @3 a=1(0)\n0 @5 del a(1)\n");
}

TEST_F(WatchHubTest, TellsThePastFirst) {
  for (const char* value : {"1", "2", "3"}) node_.node.Put("a", value);
  node_.Create(&client_, "key: 'a' start_revision: 3");
  node_.node.Put("a", "4");
  Settle();
  EXPECT_EQ(News(), "0 @4 created\n0 @5 a=2 a=3 a=4\n");
}

TEST_F(WatchHubTest, AFutureWatchWaits) {
  node_.Create(&client_, "key: 'a' start_revision: 4");
  for (const char* value : {"1", "2", "3", "4"}) node_.node.Put("a", value);
  Settle();
  EXPECT_EQ(News(), "0 @1 created\n0 @4 a=3\n0 @5 a=4\n");
}

TEST_F(WatchHubTest, RefusesWithoutTouchingOthers) {
  node_.Create(&client_, "key: 'a' watch_id: 7");
  Settle();
  node_.Create(&client_, "key: 'b' watch_id: 7");
  Settle();
  node_.Create(&client_, "key: 'b' range_end: 'a'");
  Settle();
  node_.Create(&client_, "key: 'b' start_revision: -1");
  Settle();
  node_.node.Put("a", "1");
  Settle();
  EXPECT_EQ(News(),
            "7 @1 created\n"
            "-1 @1 created canceled mvcc: duplicate watch ID provided on the WatchStream\n"
            "-1 @1 created canceled mvcc: watcher range is empty\n"
            "-1 @1 created canceled etcdserver: mvcc: required revision has been compacted\n"
            "7 @2 a=1\n");
}

TEST_F(WatchHubTest, CancelsOnceWhatIsCompacted) {
  for (const char* value : {"1", "2", "3"}) node_.node.Put("a", value);
  node_.node.Compact(3);
  node_.node.CompactAll();
  node_.Create(&client_, "key: 'a' start_revision: 2");
  Settle();
  EXPECT_EQ(News(), "0 @4 created\n0 @0 canceled compacted 3\n");
  node_.Create(&client_, "key: 'a' start_revision: 3");
  Settle();
  EXPECT_EQ(News(), "1 @4 created\n1 @4 a=2 a=3\n");
}

TEST_F(WatchHubTest, CancelsWhatIsCompactedThoughTheHubRemembersIt) {
  node_.Create(&client_, "key: 'other'");  // so that the hub gets changes
  for (const char* value : {"1", "2", "3"}) node_.node.Put("a", value);
  Settle();
  node_.node.Compact(3);
  node_.Create(&client_, "key: 'a' start_revision: 2");
  node_.Create(&client_, "key: 'a' start_revision: 3");
  Settle();
  EXPECT_EQ(News(),
            "0 @1 created\n"
            "1 @4 created\n1 @0 canceled compacted 3\n2 @4 created\n2 @4 a=2 a=3\n");
}

TEST_F(WatchHubTest, ADeleteAtTheCompactRevisionIsSeen) {
  node_.node.Put("a", "1");
  node_.node.Delete("a");
  node_.node.Put("b", "1");
  node_.node.Compact(3);
  node_.node.CompactAll();
  node_.Create(&client_, "key: 'a' start_revision: 3 prev_kv: true");
  Settle();
  EXPECT_EQ(News(), "0 @4 created\n0 @3 del a\n");
}

TEST_F(WatchHubTest, AnswersProgressOnlyWhenAllIsSent) {
  WatchRequest progress;
  progress.mutable_progress_request();
  node_.Request(&client_, progress);
  Settle();
  EXPECT_EQ(News(), "") << "no watches";

  node_.Create(&client_, "key: 'a'");
  Settle();
  node_.node.Put("b", "1");
  node_.Request(&client_, progress);  // the change has not reached the hub
  node_.TakeChanges();
  node_.Request(&client_, progress);
  Settle();
  EXPECT_EQ(News(), "0 @1 created\n-1 @1\n-1 @2\n");

  node_.Create(&client_, "key: 'a' start_revision: 9");
  Settle();
  node_.Request(&client_, progress);
  Settle();
  EXPECT_EQ(News(), "1 @2 created\n") << "one has not begun";
}

TEST_F(WatchHubTest, ReportsProgressToQuietWatchesInTime) {
  const auto start = node_.hub.NextDeadline();
  EXPECT_EQ(start, WatchHub::Clock::time_point::max());
  node_.hub.SetTime(WatchHub::Clock::time_point());
  node_.Create(&client_, "key: 'a' progress_notify: true");
  node_.Create(&client_, "key: 'b'");
  Settle();
  News();
  const auto due = node_.hub.NextDeadline();
  const auto interval = due - WatchHub::Clock::time_point();
  EXPECT_GE(interval, std::chrono::minutes(10));
  EXPECT_LE(interval, std::chrono::minutes(11));
  node_.node.Put("b", "1");
  Settle();
  node_.hub.SetTime(due);
  node_.hub.Work();
  Settle();
  EXPECT_EQ(News(), "1 @2 b=1\n0 @2\n");
  node_.node.Put("a", "1");
  Settle();
  node_.hub.SetTime(node_.hub.NextDeadline());
  node_.hub.Work();
  Settle();
  EXPECT_EQ(News(), "0 @3 a=1\n") << "it had an event";
}

TEST_F(WatchHubTest, ASlowClientGetsOneReportOfProgressForEachWatch) {
  const size_t watches = WatchLimits().answers_max + 100;
  for (size_t i = 0; i < watches; ++i) {
    node_.Create(&client_, "key: 'a' progress_notify: true");
    Settle();
  }
  News();
  for (int i = 0; i < 3; ++i) {
    node_.hub.SetTime(node_.hub.NextDeadline());
    node_.hub.Work();
  }
  Settle();
  EXPECT_EQ(client_.responses.size(), watches);
}

TEST_F(WatchHubTest, FiltersKinds) {
  node_.Create(&client_, "key: 'a' filters: NOPUT");
  node_.Create(&client_, "key: 'a' filters: NODELETE");
  node_.Create(&client_, "key: 'a' filters: NOPUT filters: NODELETE");
  node_.node.Put("a", "1");
  node_.node.Delete("a");
  Settle();
  EXPECT_EQ(News(), "0 @1 created\n1 @1 created\n2 @1 created\n1 @2 a=1\n0 @3 del a\n");
}

TEST_F(WatchHubTest, SplitsLargeResponsesOnlyForThoseWhoAllowIt) {
  node_.Create(&client_, "key: '\\0' range_end: '\\0' fragment: true");
  node_.Create(&client_, "key: '\\0' range_end: '\\0'");
  Settle();
  News();
  const std::string value(1 << 20, 'v');
  etcdserverpb::TxnRequest txn;
  for (const char* key : {"a", "b", "c"}) {
    *txn.add_success()->mutable_request_put() = store::PutOf(key, value);
  }
  node_.node.Apply(CommandType::kTxn, txn);
  Settle();
  std::vector<int> parts;
  for (const WatchResponse& response : client_.responses) {
    parts.push_back(response.events_size() * (response.fragment() ? -1 : 1));
  }
  EXPECT_EQ(parts, (std::vector<int>{3, -1, -1, 1}));
}

// --- Random runs --------------------------------------------------------------------------------

struct Event {
  bool deleted = false;
  std::string value;
  std::optional<std::string> replaced;
};
// What happened, by revision and key.
using History = std::map<int64_t, std::map<std::string, Event>>;

struct RandomWatch {
  WatchCreateRequest request;
  int64_t from = 0;  // the first revision that it must see
  int64_t served = 0;
  bool ended = false;
  int64_t compacted = 0;
  std::map<int64_t, std::vector<mvccpb::Event>> events;
};

class RandomRun {
 public:
  explicit RandomRun(uint64_t seed, bool streams = false)
      : rng_(seed), requests_(seed), node_(Options(streams)) {
    node_.entries_max = 1 + rng_.Below(20);
    for (auto& client : clients_) {
      node_.hub.Open(&client.fake, false);
      node_.hub.Work();
    }
  }

  void Run(int steps) {
    for (int i = 0; i < steps && !testing::Test::HasFailure(); ++i) Step();
    std::vector<FakeClient*> fakes;
    for (auto& client : clients_) fakes.push_back(&client.fake);
    node_.Settle(fakes);
    for (auto& client : clients_) Read(&client);
    for (auto& client : clients_) {
      if (client.fake.cut_off) {
        EXPECT_LE(client.fake.cut_response.header().revision(), node_.CompactRevision());
        for (auto& [id, watch] : client.watches) watch.ended = true;
      }
      for (auto& [id, watch] : client.watches) CheckAll(id, watch);
      for (auto& watch : client.former) CheckAll(-1, watch);
    }
    const WatchStats stats = node_.hub.stats();
    EXPECT_EQ(stats.behind, 0u);
    EXPECT_EQ(stats.event_bytes, 0u);
  }

 private:
  struct Client {
    FakeClient fake;
    size_t read = 0;  // of its responses
    std::deque<WatchCreateRequest> asked;
    std::map<int64_t, RandomWatch> watches;
    std::vector<RandomWatch> former;
  };

  static WatchHubOptions Options(bool streams) {
    WatchHubOptions options;  // small, so that limits are met
    if (streams) options.revision_bytes_max = 0;
    options.limits.stream_bytes_max = 200;
    options.limits.events_bytes_max = 1000;
    options.recent_bytes_max = 5000;
    options.limits.fragment_bytes = 60;
    options.step_changes_max = 10;
    options.near_revisions_max = 10;
    return options;
  }

  void Step() {
    Client& client = clients_[rng_.Below(clients_.size())];
    switch (rng_.Below(10)) {
      case 0:
      case 1:
      case 2:
        Change();
        break;
      case 3:
        if (client.fake.takes_request) Create(&client);
        break;
      case 4:
        if (client.fake.takes_request) CancelOrAskProgress(&client);
        break;
      case 5:
        if (!node_.reads.empty()) node_.FinishRead();
        node_.Pass(std::chrono::milliseconds(5));
        break;
      case 6:
      case 7:
        node_.TakeChanges();
        break;
      default:
        if (client.fake.writing) node_.Acknowledge(&client.fake);
        Read(&client);
    }
  }

  void Change() {
    node_.numbers_only = rng_.Percent(5);
    node_.disk_only = rng_.Percent(10);
    const int64_t before = node_.Revision();
    const int64_t compacted = node_.node.store().compact_revision();
    const store::RandomCommand command = requests_.Next(before, compacted);
    node_.node.Apply(command.type, *command.request, command.session, command.time_ms);
    if (rng_.Percent(20)) node_.node.CompactAll();
    const int64_t after = node_.Revision();
    if (after == before) return;
    std::map<std::string, Event> now;
    const auto all = node_.node.GetRange(std::string(1, '\0'), std::string(1, '\0'));
    std::map<std::string, std::string> state;
    for (const auto& kv : all->kvs()) {
      state[kv.key()] = kv.value();
      if (kv.mod_revision() == after) now[kv.key()].value = kv.value();
    }
    for (const auto& [key, value] : state_) {
      if (!state.contains(key)) now[key].deleted = true;
      if (now.contains(key)) now[key].replaced = value;
    }
    history_[after] = std::move(now);
    state_ = std::move(state);
  }

  void Create(Client* client) {
    WatchRequest request;
    WatchCreateRequest* create = request.mutable_create_request();
    const etcdserverpb::RangeRequest range =
        requests_.Range(node_.Revision(), node_.node.store().compact_revision());
    create->set_key(range.key());
    create->set_range_end(range.range_end());
    if (rng_.Percent(60)) {
      create->set_start_revision(static_cast<int64_t>(rng_.Below(node_.Revision() + 3)));
    }
    create->set_prev_kv(rng_.Percent(50));
    if (rng_.Percent(10)) create->add_filters(WatchCreateRequest::NOPUT);
    if (rng_.Percent(10)) create->add_filters(WatchCreateRequest::NODELETE);
    client->asked.push_back(*create);
    node_.Request(&client->fake, request);
  }

  void CancelOrAskProgress(Client* client) {
    WatchRequest request;
    if (rng_.Percent(50)) {
      request.mutable_progress_request();
    } else {
      request.mutable_cancel_request()->set_watch_id(static_cast<int64_t>(rng_.Below(10)));
    }
    node_.Request(&client->fake, request);
  }

  // Looks at what the client got since the last time.
  void Read(Client* client) {
    for (; client->read < client->fake.responses.size(); ++client->read) {
      const WatchResponse& response = client->fake.responses[client->read];
      const int64_t id = response.watch_id();
      if (response.created()) {
        ASSERT_FALSE(client->asked.empty());
        RandomWatch watch;
        watch.request = client->asked.front();
        client->asked.pop_front();
        if (response.canceled()) continue;
        const int64_t start = watch.request.start_revision();
        watch.from = start > 0 ? start : response.header().revision() + 1;
        ASSERT_TRUE(client->watches.emplace(id, std::move(watch)).second) << "id in use: " << id;
        continue;
      }
      if (id == -1) {
        for (auto& [other, watch] : client->watches) {
          watch.served = std::max(watch.served, response.header().revision());
        }
        continue;
      }
      ASSERT_TRUE(client->watches.contains(id)) << "a response for no watch: " << id;
      RandomWatch& watch = client->watches[id];
      if (response.canceled()) {
        watch.ended = true;
        watch.compacted = response.compact_revision();
        client->former.push_back(std::move(client->watches.extract(id).mapped()));
        continue;
      }
      for (const mvccpb::Event& event : response.events()) {
        const int64_t revision = event.kv().mod_revision();
        ASSERT_GE(revision, watch.from);
        ASSERT_GT(revision, watch.served) << "an event again, or after progress";
        watch.events[revision].push_back(event);
      }
      ASSERT_EQ(response.header().revision(), watch.events.rbegin()->first);
      watch.served = response.header().revision();
    }
  }

  static bool Concerns(const WatchCreateRequest& request, const std::string& key) {
    const std::string from = request.key().empty() ? std::string(1, '\0') : request.key();
    if (request.range_end().empty()) return key == from;
    return key >= from &&
           (request.range_end() == std::string(1, '\0') || key < request.range_end());
  }

  void CheckAll(int64_t id, const RandomWatch& watch) {
    SCOPED_TRACE("watch " + std::to_string(id) + " from " + std::to_string(watch.from) + ": " +
                 watch.request.ShortDebugString());
    bool no_puts = false;
    bool no_deletes = false;
    for (const int filter : watch.request.filters()) {
      (filter == WatchCreateRequest::NOPUT ? no_puts : no_deletes) = true;
    }
    const int64_t last = watch.ended ? watch.served : node_.Revision();
    for (const auto& [revision, changes] : history_) {
      if (revision < watch.from || revision > last) continue;
      std::map<std::string, const Event*> expected;
      for (const auto& [key, event] : changes) {
        if (!Concerns(watch.request, key)) continue;
        if (!(event.deleted ? no_deletes : no_puts)) expected[key] = &event;
      }
      const auto found = watch.events.find(revision);
      // A transaction may change a key more than once: its first event tells what was there before,
      // and its last one what is there now.
      std::map<std::string, const mvccpb::Event*> first;
      std::map<std::string, const mvccpb::Event*> got;
      if (found != watch.events.end()) {
        for (const mvccpb::Event& event : found->second) {
          first.try_emplace(event.kv().key(), &event);
          got[event.kv().key()] = &event;
        }
      }
      for (const auto& [key, event] : got) {
        ASSERT_TRUE(Concerns(watch.request, key)) << key;
        ASSERT_FALSE(event->type() == mvccpb::Event::DELETE ? no_deletes : no_puts);
      }
      for (const auto& [key, event] : expected) {
        ASSERT_TRUE(got.contains(key)) << "no event of " << key << " at " << revision;
        ASSERT_EQ(got[key]->type() == mvccpb::Event::DELETE, event->deleted) << revision;
        ASSERT_EQ(got[key]->kv().value(), event->value) << revision;
        if (no_puts || no_deletes) continue;
        if (!first[key]->has_prev_kv()) {
          // Only compaction may have taken it away.
          ASSERT_FALSE(watch.request.prev_kv() && event->replaced &&
                       revision > node_.node.store().compact_revision());
          continue;
        }
        ASSERT_TRUE(watch.request.prev_kv());
        ASSERT_EQ(first[key]->prev_kv().value(), event->replaced) << revision;
      }
    }
  }

  Rng rng_;
  store::RandomRequests requests_;
  HubNode node_;
  std::vector<Client> clients_{3};
  std::map<std::string, std::string> state_;
  History history_;
};

uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value != nullptr ? std::stoull(value) : otherwise;
}

TEST(WatchHubRandom, EveryWatchGetsEveryEventOnceAndInOrder) {
  const uint64_t only = FromEnvironment("RAFTKV_SEED", 0);
  const uint64_t seeds = FromEnvironment("RAFTKV_SEEDS", 30);
  for (uint64_t seed = only ? only : 1; seed <= (only ? only : seeds); ++seed) {
    SCOPED_TRACE("replay: RAFTKV_SEED=" + std::to_string(seed) +
                 " watch_hub_test --gtest_filter=WatchHubRandom.*");
    RandomRun(seed).Run(1000);
    if (seed % 2 == 0) RandomRun(seed, /*streams=*/true).Run(1000);
    if (testing::Test::HasFailure()) return;
  }
}

}  // namespace
}  // namespace raftkv::server
