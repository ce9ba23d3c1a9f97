// No answer depends on what the index of live keys holds, or on when writes overtake a read.
#include "store/live/live_index.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <functional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "store/store_harness.h"
#include "store/tables/lease_reader.h"

namespace raftkv::store {
namespace {

class IndexRun {
 public:
  IndexRun(TestNode* node, uint64_t seed) : node_(node), random_(seed) {}

  void Write() {
    for (int i = Below(8); i >= 0; --i) {
      const int choice = Below(60);
      if (choice < 40) {
        constexpr size_t kSizes[] = {0, 10, 10, 100, 600, 3000};
        etcdserverpb::PutRequest put =
            PutOf(Key(), std::string(kSizes[Below(6)], static_cast<char>('a' + Below(26))));
        put.set_lease(Below(3));
        node_->Append(CommandType::kPut, put);
      } else if (choice < 54) {
        node_->Append(CommandType::kDeleteRange, DeleteOf(Key()));
      } else if (choice < 55) {
        const std::string first = Key();
        node_->Append(CommandType::kDeleteRange, DeleteOf(first, first.substr(0, 2) + "~"));
      } else if (choice < 59) {
        etcdserverpb::LeaseGrantRequest grant;
        grant.set_id(1 + Below(4));
        grant.set_ttl(1 + Below(100));
        node_->Append(CommandType::kLeaseGrant, grant);
      } else {
        etcdserverpb::LeaseRevokeRequest revoke;
        revoke.set_id(1 + Below(4));
        node_->Append(CommandType::kLeaseRevoke, revoke);
      }
    }
    node_->ApplyPending();
    if (Below(20) != 0) return;
    node_->Compact(store().revision() - Below(10));
    node_->CompactAll(100);
  }

  // Compares a range with what the disk alone says. Calls `meanwhile` for each key that it passes.
  void CheckRange(const MayGoOn& meanwhile = nullptr) {
    etcdserverpb::RangeRequest request;
    request.set_key(Below(3) == 0 ? "k" : Key());
    if (Below(6) != 0) request.set_range_end(Below(3) == 0 ? std::string(1, '\0') : Key());
    request.set_limit(Below(2) == 0 ? 0 : Below(6));
    request.set_keys_only(Below(4) == 0);
    if (Below(5) == 0) request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
    const int64_t revision = store().revision();
    if (Below(2) == 0) request.set_revision(revision - Below(12));
    MvccView disk = MvccView::ForAll(node_->engine().db(), node_->engine().kv());
    const auto got = store().Range(request, {.may_go_on = meanwhile});
    const Code code = got.status().code();
    if (code == Code::kCancelled || code == Code::kOutOfRange) return;
    ASSERT_TRUE(got.ok()) << got.status();
    const int64_t seen = got->header().revision();
    if (seen != revision && request.revision() <= 0) return;  // another thread wrote in between
    AnswerRoom room = AnswerRoom::ForRead();
    etcdserverpb::RangeResponse expected;
    ASSERT_TRUE(ReadRange(&disk, {seen}, request, &room, &expected).ok());
    ASSERT_TRUE(got->SerializeAsString() == expected.SerializeAsString())
        << request.ShortDebugString() << ": " << got->count() << " keys for " << expected.count();
  }

  void CheckLeases(const MayGoOn& meanwhile) {
    const UnversionedRecords disk(node_->engine().db(), node_->engine().kv());
    ASSERT_TRUE(store().Leases({}, 9).value() == ReadLeases(disk, {}, 9).value());
    const int64_t id = 1 + Below(2);
    const std::vector<std::string> expected = ReadLeaseKeys(disk, id).value();
    const auto got = KeysOfLease(store(), id, meanwhile);
    if (got.status().code() == Code::kCancelled) return;
    ASSERT_EQ(got.value(), expected);
  }

  int Below(int bound) { return static_cast<int>(random_() % static_cast<uint64_t>(bound)); }

 private:
  KvStore& store() { return node_->store(); }
  std::string Key() {
    return "k" + std::to_string(100 + Below(60)).substr(1) + std::string(Below(4) / 3, '\0');
  }

  TestNode* const node_;
  std::mt19937_64 random_;
};

TEST(LiveIndex, AnswersEqualThoseOfTheDisk) {
  const char* const only = std::getenv("RAFTKV_SEED");
  const uint64_t first = only != nullptr ? std::strtoull(only, nullptr, 10) : 1;
  for (uint64_t seed = first; seed < first + (only != nullptr ? 1 : 12); ++seed) {
    SCOPED_TRACE("replay: RAFTKV_SEED=" + std::to_string(seed) +
                 " store_threads_test --gtest_filter=LiveIndex.Answers*");
    const LiveIndexLimits limits{size_t{3000} << (seed % 4 * 2), size_t{2} << (seed % 3 * 2)};
    TestNode node(nullptr, {}, limits);
    IndexRun run(&node, seed);
    IndexRun other(&node, ~seed);
    const MayGoOn interrupt = [&](const ScanWork&) {
      if (run.Below(30) != 0) return true;
      other.Write();
      other.CheckRange();
      return run.Below(5) != 0;
    };
    for (int round = 1; round < 200 && !HasFailure(); ++round) {
      run.Write();
      run.CheckRange(interrupt);
      run.CheckLeases(interrupt);
      ASSERT_LE(node.store().live_index_bytes(), limits.memory_bytes);
      if (round % 50 == 0) node.Restart();
      if (run.Below(50) == 0) node.store().WarmUpStep();
    }
  }
}

TEST(LiveIndex, ReadsAreRightWhileAnotherThreadWrites) {
  TestNode node(nullptr, {}, LiveIndexLimits{16'000, 8});
  std::atomic<bool> is_writing{true};
  std::vector<std::jthread> readers;
  for (const uint64_t seed : {1, 2}) {
    readers.emplace_back([&, seed] {
      IndexRun run(&node, seed);
      do {
        run.CheckRange();
        EXPECT_TRUE(KeysOfLease(node.store(), 1).ok());
      } while (is_writing && !HasFailure());
    });
  }
  IndexRun writer(&node, 3);
  for (int batch = 0; batch < 400; ++batch) writer.Write();
  is_writing = false;
}

TEST(LiveIndex, YoungKeysDoNotPushOutAnAgedRange) {
  LiveIndex index({.memory_bytes = 1 << 20}, /*revision=*/1);
  index.Learn(LivePiece(), /*at=*/1, /*wants_values=*/true);
  int64_t revision = 1;
  const auto put = [&](const std::string& key, int version) {
    index.Store({.key = key, .mod = {++revision}, .version = version, .value = "value"});
  };
  for (int i = 0; i < 30'000; ++i) put("aged/" + std::to_string(i % 300), 1 + i / 300);
  for (int i = 0; i < 50'000; ++i) put("young/" + std::to_string(i), 1);
  int64_t count = 0;
  // The last few share a leaf with many young keys, and may go with those.
  EXPECT_FALSE(index.Count("aged/", "aged/90", revision, &count));
  EXPECT_EQ(count, 290);
  EXPECT_TRUE(index.Count("young/", "young0", revision, &count)) << "they can't all fit";
  EXPECT_LE(index.memory(), 1 << 20);
}

}  // namespace
}  // namespace raftkv::store
