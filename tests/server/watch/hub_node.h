// Runs the hub of all watches on a real store, with clients, reads and time driven by the test.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/message_reader.h"
#include "server/watch/watch_hub.h"
#include "store/store_harness.h"

namespace raftkv::server {

// A client that sends and reads when the test says so.
class FakeClient : public WatchClient {
 public:
  void ReadRequest() override { takes_request = true; }
  void Write(EncodedMessage message) override {
    ASSERT_FALSE(writing) << "two writes at once";
    writing = true;
    unread = std::move(message);
    if (!is_stalled) Read();
  }
  void Read() {
    if (!unread) return;
    const std::string head = unread->head;
    streamed += unread->deferred.size();
    const StatusOr<std::string> bytes = MessageReader(*std::exchange(unread, {})).ReadRest();
    if (!bytes.ok()) {
      cut_off = bytes.status();
      ASSERT_TRUE(cut_response.ParseFromString(head));
    }
    if (cut_off) return;  // a connection would end the call
    ASSERT_TRUE(responses.emplace_back().ParseFromString(*bytes));
  }
  void Finish(const Status& status) override { finished = status; }
  bool CopiesEvents() const override { return copies_events; }
  Holder holder() const override { return owner; }
  void CountWatches(int change) override { watches += change; }

  int watches = 0;
  Holder owner;
  bool copies_events = false;
  bool takes_request = false;
  bool writing = false;
  bool is_stalled = false;  // a response stays in `unread`, as it would in the connection
  std::optional<EncodedMessage> unread;
  std::optional<Status> finished;
  std::optional<Status> cut_off;             // why a response could not be read to its end
  etcdserverpb::WatchResponse cut_response;  // that response, without its events
  size_t streamed = 0;                       // responses that were not in memory
  std::vector<etcdserverpb::WatchResponse> responses;
};

// Connects a hub with a store.
class HubNode : public WatchIo, public store::ChangeObserver {
 public:
  explicit HubNode(WatchHubOptions options = {}, store::TestNode::AdjustEngine adjust = nullptr,
                   const store::SliceLimits& slices = {})
      : node(adjust, {}, {}, slices), hub(options, &node.store(), this, Rng(1)) {
    node.store().SetObserver(this);
  }

  int64_t Revision() { return node.store().revision(); }
  int64_t CompactRevision() { return node.store().compact_revision(); }

  void WantChanges(bool want) override { wants_changes = want; }
  void FillHeader(etcdserverpb::ResponseHeader* header) override { header->set_member_id(7); }
  bool UseVersionInMemory(std::string_view key, store::Revision revision,
                          const std::function<void(const store::KeyVersion*)>& use) override {
    return !disk_only && node.store().UseVersionInMemory(key, revision, use);
  }
  void ReadHistory(uint64_t read, store::HistoryRequest request) override {
    request.entries_max = std::min(request.entries_max, entries_max);
    request.wanted = [this, wanted = std::move(request.wanted)](std::string_view key) {
      ++entries_read;
      return wanted(key);
    };
    reads.emplace_back(read, std::move(request));
    most_reads = std::max(most_reads, reads.size());
  }

  bool WantsChanges() const override { return wants_changes; }
  void OnChanges(std::shared_ptr<const store::Changes> changes) override {
    if (numbers_only) {
      auto numbers = std::make_shared<store::Changes>(changes->first, changes->last, 0);
      numbers->complete = false;
      changes = std::move(numbers);
    }
    waiting.push_back(std::move(changes));
  }

  void Open(FakeClient* client) {
    hub.Open(client, false);
    hub.Work();
  }
  void Request(FakeClient* client, const etcdserverpb::WatchRequest& request) {
    ASSERT_TRUE(client->takes_request) << "the hub takes no request now";
    client->takes_request = false;
    hub.OnRequest(client, request);
    hub.Work();
  }
  void Create(FakeClient* client, std::string_view text) {
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = store::Proto<etcdserverpb::WatchCreateRequest>(text);
    Request(client, request);
  }
  void FinishRead() {
    auto [read, request] = std::move(reads.front());
    reads.pop_front();
    const size_t before = entries_read;
    auto history = node.store().ReadHistory(request);
    most_entries = std::max(most_entries, entries_read - before);
    if (history.ok() && history->changes != nullptr) {
      most_bytes = std::max(most_bytes, history->changes->bytes());
    }
    hub.OnHistory(read, std::move(history));
    hub.Work();
  }
  void TakeChanges() {
    if (waiting.empty()) return;
    hub.OnChanges(std::move(waiting.front()));
    waiting.pop_front();
    hub.Work();
  }
  void Acknowledge(FakeClient* client) {
    client->Read();
    client->writing = false;
    hub.OnWritten(client);
    hub.Work();
  }
  void Pass(WatchHub::Clock::duration time) {
    now += time;
    hub.SetTime(now);
    hub.Work();
  }
  // Goes to the hub's next deadline, if watches that are behind wait for one.
  bool Wait() {
    const auto deadline = hub.NextDeadline();
    if (hub.stats().behind == 0 || deadline > now + std::chrono::seconds(1)) return false;
    Pass(std::max(deadline, now) - now);
    return true;
  }
  // Lets everything happen that can, with clients that read all.
  void Settle(const std::vector<FakeClient*>& clients) {
    // Watches that wait for memory may do so for ever.
    auto last_input = now;
    for (bool more = true; more;) {
      more = !waiting.empty() || !reads.empty();
      TakeChanges();
      if (!reads.empty()) FinishRead();
      for (FakeClient* client : clients) {
        if (!client->writing) continue;
        more = true;
        Acknowledge(client);
      }
      if (more) last_input = now;
      more = more || (now < last_input + std::chrono::seconds(1) && Wait());
    }
  }

  store::TestNode node;
  std::deque<std::shared_ptr<const store::Changes>> waiting;
  std::deque<std::pair<uint64_t, store::HistoryRequest>> reads;
  bool wants_changes = false;
  bool numbers_only = false;
  bool disk_only = false;
  size_t entries_max = 10'000;
  size_t entries_read = 0;  // by all reads of the store
  size_t most_entries = 0;  // by one read
  size_t most_bytes = 0;    // by one read
  size_t most_reads = 0;    // at the same time
  WatchHub::Clock::time_point now;
  WatchHub hub;
};

}  // namespace raftkv::server
