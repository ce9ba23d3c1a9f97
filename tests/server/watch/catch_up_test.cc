// Counts the work that watches cause which start in the past, and what others wait for meanwhile.
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include "server/watch/hub_node.h"

namespace raftkv::server {
namespace {

class CatchUpTest : public testing::Test {
 protected:
  static constexpr size_t kChanges = 8000;
  static constexpr int kWatches = 100;

  CatchUpTest() {
    node_.Open(&live_);
    node_.Open(&resuming_);
  }

  // Changes other keys in revisions 2 to kChanges + 1, and then the key "quiet0".
  void WriteHistory() {
    for (size_t i = 0; i < kChanges; ++i) {
      node_.node.Append(store::CommandType::kPut, store::PutOf("busy" + std::to_string(i), "v"));
    }
    node_.node.ApplyPending(100);
    node_.node.Put("quiet0", "v");
    Settle();
  }
  void Resume(int number, size_t revision) {
    node_.Create(&resuming_, "key: 'quiet" + std::to_string(number) +
                                 "' start_revision: " + std::to_string(revision));
  }
  // Starts watches from different revisions, a millisecond apart. Reads take no time.
  void ResumeMany() {
    for (int i = 0; i < kWatches; ++i) {
      Resume(i, 2 + (i * 37 + 50) % kWatches * kChanges / 2 / kWatches);
      node_.Pass(std::chrono::milliseconds(1));
      while (!node_.reads.empty()) node_.FinishRead();
    }
  }
  void Settle() { node_.Settle({&live_, &resuming_}); }
  size_t Work() const { return node_.entries_read + node_.hub.stats().changes_replayed; }
  static std::vector<mvccpb::Event> EventsOf(const FakeClient& client) {
    std::vector<mvccpb::Event> events;
    for (const auto& response : client.responses) {
      events.insert(events.end(), response.events().begin(), response.events().end());
    }
    return events;
  }

  HubNode node_;
  FakeClient live_;
  FakeClient resuming_;
};

TEST_F(CatchUpTest, OnePassOverTheStoreServesAll) {
  WriteHistory();
  ResumeMany();
  Settle();
  EXPECT_EQ(Work(), kChanges + 1);
  EXPECT_EQ(EventsOf(resuming_).size(), 1u);
  EXPECT_EQ(node_.hub.stats().behind, 0u);
}

TEST_F(CatchUpTest, OnePassOverTheRecentChangesServesAll) {
  node_.Create(&live_, "key: 'live'");  // so that the hub gets changes
  WriteHistory();
  ResumeMany();
  Settle();
  EXPECT_EQ(node_.entries_read, 0u);
  EXPECT_EQ(Work(), kChanges + 1);
  EXPECT_EQ(EventsOf(resuming_).size(), 1u);
  EXPECT_EQ(node_.hub.stats().behind, 0u);
}

TEST_F(CatchUpTest, ALiveEventDoesNotWaitForAPassOverTheRecentChanges) {
  node_.Create(&live_, "key: 'live'");
  WriteHistory();
  Resume(0, 2);
  while (Work() == 0) ASSERT_TRUE(node_.Wait());
  node_.node.Put("live", "1");
  node_.TakeChanges();
  EXPECT_EQ(EventsOf(live_).size(), 1u);
  EXPECT_LT(Work(), kChanges / 2);
}

TEST_F(CatchUpTest, ALiveEventThatNeedsTheDiskWaitsForOneShortRead) {
  node_.node.Put("live", "0");
  WriteHistory();
  node_.Create(&live_, "key: 'live' prev_kv: true");
  Settle();
  for (int i = 0; i < 3; ++i) Resume(i, 2);
  while (node_.reads.empty()) ASSERT_TRUE(node_.Wait());
  node_.disk_only = true;
  node_.node.Put("live", "1");
  node_.TakeChanges();
  while (EventsOf(live_).empty()) {
    ASSERT_FALSE(node_.reads.empty());
    node_.FinishRead();
  }
  EXPECT_EQ(EventsOf(live_)[0].prev_kv().value(), "0");
  EXPECT_LE(node_.entries_read, 1024u + 1);
  Settle();
  EXPECT_EQ(node_.most_reads, 1u) << "the other reader thread must stay free";
  EXPECT_LE(node_.most_entries, 1024u);
}

TEST_F(CatchUpTest, WatchesThatKeepArrivingDoNotHoldBackEarlierOnes) {
  WriteHistory();
  int arrived = 0;
  while (EventsOf(resuming_).empty()) {
    ASSERT_LT(arrived, kWatches);
    Resume(arrived++, 2);
    node_.Pass(std::chrono::milliseconds(10));
    if (!node_.reads.empty()) node_.FinishRead();
    while (resuming_.writing) node_.Acknowledge(&resuming_);
  }
  Settle();
  EXPECT_LE(Work(), 2 * (kChanges + 1)) << "those that came too late share a second pass";
  EXPECT_EQ(node_.hub.stats().behind, 0u);
}

TEST_F(CatchUpTest, ALargeRevisionIsReadInShortReadsAndSentWhole) {
  constexpr int kKeys = 100;
  for (int i = 0; i < kKeys; ++i) node_.node.Put("k" + std::to_string(i), std::string(20'000, 'v'));
  node_.node.Delete("k", "l");
  const std::string watch =
      "key: 'k' range_end: 'l' prev_kv: true start_revision: " + std::to_string(node_.Revision());
  node_.Create(&resuming_, watch);
  node_.FinishRead();
  node_.Create(&live_, watch);  // too late for the first keys
  Settle();
  EXPECT_LT(node_.most_bytes, 300'000u);
  for (const FakeClient* client : {&resuming_, &live_}) {
    ASSERT_EQ(client->responses.size(), 2u);
    EXPECT_EQ(client->responses[1].events_size(), kKeys);
  }
}

}  // namespace
}  // namespace raftkv::server
