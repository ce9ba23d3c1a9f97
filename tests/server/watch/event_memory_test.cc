// Measures the heap while clients don't read their events, and compares it with the limit and with
// what the hub reports. Sanitizers hide the heap, so only the hub's figure is checked with them.
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "common/heap_bytes.h"
#include "server/watch/hub_node.h"

namespace raftkv::server {
namespace {

class EventMemoryTest : public testing::Test {
 protected:
  static constexpr int64_t kLimit = 4 << 20;
  static constexpr int kKeys = 96;  // in a folder
  static constexpr size_t kValueBytes = 16 << 10;
  static constexpr int64_t kFolderBytes = kKeys * kValueBytes;

  static WatchHubOptions Options() {
    WatchHubOptions options;
    options.limits.events_bytes_max = kLimit;
    options.limits.stream_bytes_max = 256 << 10;
    options.limits.fragment_bytes = 256 << 10;
    return options;
  }
  // A flush would change the heap on another thread.
  static store::EngineOptions WithoutFlushes(store::EngineOptions options) {
    options.kv_memtable_bytes = 64 << 20;
    return options;
  }
  static int64_t Heap() { return static_cast<int64_t>(HeapBytesInUse()); }
  static std::string Key(int folder, int number) {
    return std::to_string(100 + folder) + "/" + std::to_string(100 + number);
  }
  static std::string Range(int folder, int first = 0) {
    return "key: '" + Key(folder, first) + "' range_end: '" + Key(folder, kKeys) + "' ";
  }

  void Fill(int folder) {
    for (int i = 0; i < kKeys; ++i) {
      node_.node.Append(store::CommandType::kPut,
                        store::PutOf(Key(folder, i), std::string(kValueBytes, 'v')));
    }
    node_.node.ApplyPending();
  }
  void Delete(int folder) { node_.node.Delete(Key(folder, 0), Key(folder, kKeys)); }
  FakeClient* NewClient() {
    FakeClient* const client = &clients_.emplace_back();
    node_.Open(client);
    return client;
  }
  // Creates a watch. The client reads the answer if it can, and then nothing more.
  void WatchAndStall(FakeClient* client, const std::string& request) {
    node_.Create(client, request);
    if (client->is_stalled) return;
    client->is_stalled = true;
    node_.Acknowledge(client);
  }
  void ExpectWithinLimit(int64_t heap_before) {
    // For the watches themselves, the store and its threads. One copy too many would be twice this.
    constexpr int64_t kOtherBytes = kFolderBytes / 2;
    const auto reported = static_cast<int64_t>(node_.hub.stats().event_bytes);
    EXPECT_LE(reported, kLimit);
    EXPECT_LE(Heap() - heap_before, reported + kOtherBytes);
  }
  void ReadAll() {
    std::vector<FakeClient*> all;
    for (FakeClient& client : clients_) all.push_back(&client);
    node_.Settle(all);
    EXPECT_EQ(node_.hub.stats().behind, 0u);
    EXPECT_EQ(node_.hub.stats().event_bytes, 0u);
  }
  static std::vector<std::string> KeysSent(const FakeClient& client, int64_t watch) {
    std::vector<std::string> keys;
    for (const auto& response : client.responses) {
      if (response.watch_id() != watch) continue;
      for (const mvccpb::Event& event : response.events()) keys.push_back(event.kv().key());
    }
    return keys;
  }
  static std::vector<std::string> KeysIn(int folder, int first = 0) {
    std::vector<std::string> keys;
    for (int i = first; i < kKeys; ++i) keys.push_back(Key(folder, i));
    return keys;
  }

  HubNode node_{Options(), WithoutFlushes};
  std::deque<FakeClient> clients_;
};

enum class Overlap : uint8_t { kSameKeys, kMostKeys, kNoKeys };

// The parameters: whose keys overlap; with fragments; from the history; on one stream.
class LargeDeleteTest : public EventMemoryTest,
                        public testing::WithParamInterface<std::tuple<Overlap, bool, bool, bool>> {
};

TEST_P(LargeDeleteTest, StaysWithinTheLimitAndArrivesWhole) {
  constexpr int kWatches = 6;
  const auto [overlap, fragment, from_history, one_stream] = GetParam();
  const int folders = overlap == Overlap::kNoKeys ? kWatches : 1;
  const int shift = overlap == Overlap::kMostKeys ? 1 : 0;
  for (int folder = 0; folder < folders; ++folder) Fill(folder);
  const std::string fields =
      std::string(fragment ? "fragment: true " : "") +
      "prev_kv: true start_revision: " + std::to_string(node_.Revision() + 1);
  const auto delete_all = [&] {
    for (int folder = 0; folder < folders; ++folder) Delete(folder);
  };

  if (from_history) delete_all();
  int64_t heap = Heap();
  for (int i = 0; i < kWatches; ++i) {
    WatchAndStall(one_stream && i > 0 ? &clients_[0] : NewClient(),
                  Range(i % folders, i * shift) + fields);
    node_.Settle({});
  }
  if (!from_history) {
    delete_all();
    heap = Heap();
    node_.Settle({});
  }
  ExpectWithinLimit(heap);
  EXPECT_GE(node_.hub.stats().event_bytes, kFolderBytes - 6 * kValueBytes);
  if (overlap != Overlap::kNoKeys && !one_stream) {
    EXPECT_EQ(node_.hub.stats().behind, 0u) << "they share one copy, so none has to wait";
  }

  ReadAll();
  for (int i = 0; i < kWatches; ++i) {
    EXPECT_EQ(KeysSent(clients_[one_stream ? 0 : i], one_stream ? i : 0),
              KeysIn(i % folders, i * shift));
  }
  // A watch that waits for memory must not read its revision again and again.
  EXPECT_LE(node_.entries_read, 3u * kWatches * folders * kKeys);
}

INSTANTIATE_TEST_SUITE_P(All, LargeDeleteTest,
                         testing::Combine(testing::Values(Overlap::kSameKeys, Overlap::kMostKeys,
                                                          Overlap::kNoKeys),
                                          testing::Bool(), testing::Bool(), testing::Bool()));

TEST_F(EventMemoryTest, SmallEventsPassWhileLargeOnesWaitForMemory) {
  for (int folder = 0; folder < 4; ++folder) Fill(folder);
  for (int folder = 0; folder < 4; ++folder) {
    WatchAndStall(NewClient(), Range(folder) + "prev_kv: true");
  }
  FakeClient* const reader = NewClient();
  node_.Create(reader, "key: 'small'");
  for (int folder = 0; folder < 4; ++folder) Delete(folder);
  node_.node.Put("small", "v");
  node_.Settle({reader});
  EXPECT_EQ(node_.hub.stats().behind, 3u);
  EXPECT_EQ(KeysSent(*reader, 0), std::vector<std::string>{"small"});

  // The memory of a client that leaves goes to the next, and a watch may end while it waits.
  for (const int leaving : {3, 0}) {
    node_.hub.Close(&clients_[leaving], {Code::kCancelled, "the client has gone"});
    clients_[leaving].unread.reset();
    clients_[leaving].writing = false;
  }
  ReadAll();
  EXPECT_EQ(KeysSent(clients_[1], 0), KeysIn(1));
  EXPECT_EQ(KeysSent(clients_[2], 0), KeysIn(2));
}

TEST_F(EventMemoryTest, ARevisionLargerThanTheLimitIsHeldOnce) {
  for (int folder = 0; folder < 3; ++folder) Fill(folder);
  for (int i = 0; i < 3; ++i) {
    WatchAndStall(NewClient(), "key: '1' range_end: '2' prev_kv: true fragment: true");
  }
  node_.node.Delete("1", "2");
  const int64_t heap = Heap();
  node_.Settle({});
  EXPECT_LT(Heap() - heap, 4 * kFolderBytes);
  EXPECT_GT(node_.hub.stats().event_bytes, 3 * kFolderBytes);
  ReadAll();
  for (const FakeClient& client : clients_) EXPECT_EQ(KeysSent(client, 0).size(), 3u * kKeys);
}

TEST_F(EventMemoryTest, TheCopiesOfHttpClientsCount) {
  Fill(0);
  for (int i = 0; i < 4; ++i) {
    FakeClient* const client = &clients_.emplace_back();
    client->copies_events = true;
    node_.Open(client);
    WatchAndStall(client, Range(0) + "prev_kv: true");
  }
  Delete(0);
  node_.Settle({});
  EXPECT_GT(node_.hub.stats().event_bytes, 2 * kFolderBytes);
  EXPECT_EQ(node_.hub.stats().behind, 3u);
  ReadAll();
  for (const FakeClient& client : clients_) EXPECT_EQ(KeysSent(client, 0), KeysIn(0));
}

// Here the queues take far more memory than the events, which all streams share.
TEST_F(EventMemoryTest, TinyEventsOnManyStreamsStayWithinTheLimit) {
  constexpr size_t kPuts = 500;
  for (int i = 0; i < 20; ++i) {
    FakeClient* const client = NewClient();
    for (int watch = 0; watch < 3; ++watch) WatchAndStall(client, "key: 'k'");
  }
  for (size_t i = 0; i < kPuts; ++i) {
    node_.node.Append(store::CommandType::kPut, store::PutOf("k", ""));
  }
  node_.node.ApplyPending(100);
  const int64_t heap = Heap();
  node_.Settle({});
  ExpectWithinLimit(heap);
  EXPECT_GT(node_.hub.stats().behind, 0u);
  ReadAll();
  EXPECT_EQ(node_.hub.stats().events, 20 * 3 * kPuts);
}

}  // namespace
}  // namespace raftkv::server
