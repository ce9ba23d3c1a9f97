// Counts that come from spans equal those of a scan, whatever happens to the store in between.
#include "store/mvcc/key_counts.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class CountRun {
 public:
  CountRun(TestNode* node, uint64_t seed) : node_(node), random_(seed) {}

  // Applies one batch of puts and deletes, and sometimes compacts.
  void Write() {
    for (int i = Below(8); i >= 0; --i) {
      const int choice = Below(40);
      if (choice < 28) {
        node_->Append(CommandType::kPut, PutOf(Key(), std::string(Below(60), 'v')));
      } else if (choice < 39) {
        node_->Append(CommandType::kDeleteRange, DeleteOf(Key()));
      } else {
        const std::string first = Key();
        node_->Append(CommandType::kDeleteRange, DeleteOf(first, first.substr(0, 2) + "~"));
      }
    }
    node_->ApplyPending();
    if (Below(15) == 0) {
      node_->Compact(ReadableRevision());
      node_->CompactAll(100);
    }
  }

  // Compares one count with the keys of a full read. Calls `meanwhile` for each key that it scans.
  void Check(const std::function<void()>& meanwhile = nullptr) {
    etcdserverpb::RangeRequest request;
    request.set_key(Below(3) == 0 ? "k" : Key());
    request.set_range_end(Below(3) == 0 ? std::string(1, '\0') : Key());
    request.set_revision(Below(2) == 0 ? store().revision() : ReadableRevision());
    const auto all = store().Range(request);
    request.set_limit(1 + Below(5));
    request.set_count_only(Below(3) == 0);
    if (Below(4) == 0) request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
    size_t scanned = 0;
    const auto page = store().Range(request, {.may_go_on = [&](const ScanWork& work) {
                                      scanned = work.keys;
                                      if (meanwhile) meanwhile();
                                      return true;
                                    }});
    for (const Status& status : {all.status(), page.status()}) {
      if (status.code() == Code::kOutOfRange) return;  // another thread has compacted
      ASSERT_TRUE(status.ok()) << status;
    }
    ASSERT_EQ(page->count(), all->kvs_size()) << request.ShortDebugString();
    ASSERT_EQ(page->more(), !request.count_only() && all->kvs_size() > request.limit());
    if (scanned < static_cast<size_t>(page->count())) ++shortened_;
  }

  int Below(int64_t bound) { return static_cast<int>(random_() % static_cast<uint64_t>(bound)); }
  // Returns how many counts have scanned fewer keys than they counted.
  int shortened() const { return shortened_; }

 private:
  KvStore& store() { return node_->store(); }
  std::string Key() {
    return "k" + std::to_string(100 + Below(120)).substr(1) +
           (Below(4) == 0 ? std::string(1, '\0') : "");
  }
  int64_t ReadableRevision() {
    const int64_t oldest = std::max<int64_t>(store().compact_revision(), 1);
    return oldest + Below(store().revision() - oldest + 1);
  }

  TestNode* const node_;
  std::mt19937_64 random_;
  int shortened_ = 0;
};

TEST(KeyCounts, EveryCountEqualsAScan) {
  const char* const only = std::getenv("RAFTKV_SEED");
  const uint64_t first = only != nullptr ? std::strtoull(only, nullptr, 10) : 1;
  int shortened = 0;
  for (uint64_t seed = first; seed < first + (only != nullptr ? 1 : 12); ++seed) {
    SCOPED_TRACE("replay: RAFTKV_SEED=" + std::to_string(seed) +
                 " store_threads_test --gtest_filter=KeyCounts.EveryCount*");
    TestNode node(nullptr,
                  {.span_keys = 1 + seed % 4,
                   .span_bytes = 100,
                   .spans_per_scan = seed % 2 == 0 ? size_t{5} : size_t{1000},
                   .memory_bytes = seed % 3 == 0 ? size_t{9000} : size_t{1} << 20},
                  LiveIndexLimits{seed % 2 * 4000, 4});
    CountRun run(&node, seed);
    CountRun other(&node, ~seed);
    for (int round = 0; round < 150; ++round) {
      run.Write();
      // Writes and other counts also come while a count scans, and while it reads past changes.
      int interruptions = 3;
      run.Check([&] {
        if (run.Below(20) != 0 || interruptions-- <= 0) return;
        other.Write();
        other.Check();
      });
      ASSERT_FALSE(HasFailure());
    }
    shortened += run.shortened();
  }
  EXPECT_GT(shortened, only != nullptr ? 0 : 200) << "the spans were hardly used";
}

TEST(KeyCounts, CountsAreExactWhileAnotherThreadWrites) {
  TestNode node(nullptr, {.span_keys = 2}, LiveIndexLimits());
  std::atomic<bool> is_writing{true};
  std::vector<std::jthread> readers;
  for (const uint64_t seed : {1, 2}) {
    readers.emplace_back([&, seed] {
      CountRun run(&node, seed);
      do {
        run.Check();
      } while (is_writing && !HasFailure());
    });
  }
  CountRun writer(&node, 3);
  for (int batch = 0; batch < 400; ++batch) writer.Write();
  is_writing = false;
}

TEST(KeyTotal, IsExactThoughWritesAndCompactionsComeDuringTheCount) {
  etcdserverpb::RangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  TestNode node;
  CountRun run(&node, 1);
  for (int start = 0; start < 7; ++start) {
    for (int batch = 0; batch < 30; ++batch) {
      run.Write();
      ASSERT_EQ(node.store().key_total(), node.store().Range(all)->kvs_size());
    }
    node.Restart();
    ASSERT_EQ(node.store().key_total(), std::nullopt);
    const MayGoOn write = [&](const ScanWork&) {
      if (run.Below(3) == 0) run.Write();
      return true;
    };
    if (start % 2 == 1) {
      // A warm-up that gets no further gives up, and leaves the other keys to the slow steps.
      const MayGoOn refuse = [](const ScanWork&) { return false; };
      ASSERT_EQ(node.store().WarmUpStep(write, 3), WarmUpPace::kAtOnce);
      while (!node.store().is_warm()) node.store().WarmUpStep(refuse);
      EXPECT_EQ(node.store().WarmUpStep(refuse), WarmUpPace::kAfterError);
    }
    while (node.store().needs_warm_up_step()) {
      ASSERT_NE(node.store().WarmUpStep(write, 3), WarmUpPace::kAfterError);
      run.Write();
    }
  }
}

TEST(KeyCounts, ASnapshotDoesNotInheritTheCountsOfTheOldState) {
  TestNode behind(nullptr, {.span_keys = 1});
  TestNode ahead;
  etcdserverpb::RangeRequest count;
  count.set_key("k");
  count.set_range_end("l");
  count.set_count_only(true);
  for (int i = 0; i < 10; ++i) behind.Put("k" + std::to_string(i), "");
  for (int i = 0; i < 25; ++i) ahead.Put("k" + std::to_string(i), "");
  EXPECT_EQ(behind.store().Range(count)->count(), 10);
  behind.store().SwitchTo(Stage(&behind, ChunksOf(&ahead, 1)));
  EXPECT_EQ(behind.store().Range(count)->count(), 25);
}

}  // namespace
}  // namespace raftkv::store
