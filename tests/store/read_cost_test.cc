// What reads cost, counted in keys and records instead of seconds.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <cstdlib>
#include <functional>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "common/machine/buffer_pool.h"
#include "common/rng.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/versions_ahead.h"
#include "store/store_harness.h"
#include "wal/merge_driver.h"

namespace raftkv::store {
namespace {

class ReadCostTest : public testing::Test {
 protected:
  static std::string Numbered(const std::string& prefix, int number) {
    return prefix + std::to_string(1'000'000 + number);
  }

  void PutMany(const std::string& prefix, int count, const std::string& value = "v") {
    for (int i = 0; i < count; ++i)
      node_.Append(CommandType::kPut, PutOf(Numbered(prefix, i), value));
    node_.ApplyPending();
  }

  void CompactToNow() {
    node_.Compact(node_.store().revision());
    node_.CompactAll(10'000);
  }

  static etcdserverpb::RangeRequest PageFrom(const std::string& key, int64_t limit) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end("p0");
    request.set_limit(limit);
    return request;
  }

  // Reads, and adds the keys that this scans to `scanned_`.
  etcdserverpb::RangeResponse Read(const etcdserverpb::RangeRequest& request) {
    const auto count = [this](const ScanWork&) { return ++scanned_ > 0; };
    return node_.store().Range(request, {.may_go_on = count}).value();
  }

  ScanWork WorkOf(const etcdserverpb::RangeRequest& request, int64_t expected_count) {
    ScanWork done;
    const auto note = [&done](const ScanWork& work) {
      done = work;
      return true;
    };
    EXPECT_EQ(node_.store().Range(request, {.may_go_on = note}).value().count(), expected_count);
    return done;
  }

  // Returns how many old, removed or hidden records RocksDB steps over for `read`.
  uint64_t RecordsSkippedBy(const std::function<void(MvccView*)>& read) {
    MvccView view = MvccView::ForAll(node_.engine().db(), node_.engine().kv());
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    read(&view);
    const rocksdb::PerfContext* counted = rocksdb::get_perf_context();
    return counted->internal_key_skipped_count + counted->internal_delete_skipped_count;
  }

  int KeysIn(MvccView* view, const std::string& begin, const std::string& end) {
    int keys = 0;
    const auto count = [&keys](const KeyVersion&) { return ++keys > 0; };
    EXPECT_TRUE(
        view->Scan(KeyRange::Of(begin, end), node_.store().revision(), Values::kSkip, count).ok());
    return keys;
  }

  TestNode node_;
  int scanned_ = 0;
};

TEST_F(ReadCostTest, AListInPagesScansEachKeyAFewTimesAtMost) {
  constexpr int kCount = 10'000;
  PutMany("p/", kCount);
  etcdserverpb::RangeRequest request = PageFrom("p/", 250);
  request.set_revision(node_.store().revision());
  for (int left = kCount; left > 0; left -= 250) {
    const etcdserverpb::RangeResponse page = Read(request);
    ASSERT_EQ(page.count(), left);
    request.set_key(page.kvs().rbegin()->key() + '\0');
    node_.Delete(Numbered("p/", left - 1));
    node_.Put(Numbered("p/", left) + "new", "");
  }
  EXPECT_LT(scanned_, 3 * kCount) << "a scan to the end for each page would take 20 times the keys";
}

TEST_F(ReadCostTest, ALaterCountScansAlmostNothing) {
  PutMany("p/", 5000);
  etcdserverpb::RangeRequest request = PageFrom("p/", 0);
  request.set_count_only(true);
  EXPECT_EQ(Read(request).count(), 5000);
  PutMany("p/more", 700);
  node_.Delete(Numbered("p/", 100), Numbered("p/", 1100));
  CompactToNow();
  scanned_ = 0;
  EXPECT_EQ(Read(request).count(), 4700);
  EXPECT_LT(scanned_, 10);
}

TEST_F(ReadCostTest, TheWarmUpReachesWhatLiesBehindMoreKeysThanFit) {
  PutMany("a/", 12'000);
  PutMany("p/", 9000);
  node_.Delete(Numbered("p/", 5000), Numbered("p/", 8999));
  node_.Restart();
  while (!node_.store().is_warm()) node_.store().WarmUpStep();
  EXPECT_EQ(node_.store().key_total(), 17'001) << "the same walk has counted the keys";
  EXPECT_LT(WorkOf(PageFrom("p/", 1), 5001).keys, 800);
  EXPECT_LT(WorkOf(PageFrom(Numbered("p/", 4999), 0), 2).keys, 300);
}

TEST_F(ReadCostTest, TheWarmUpCountsPastMoreDeadKeysThanAStepTakes) {
  PutMany("p/", 9000);
  node_.Delete(Numbered("p/", 100), Numbered("p/", 8900));
  node_.Restart();
  while (!node_.store().is_warm()) node_.store().WarmUpStep();
  EXPECT_EQ(node_.store().key_total(), 200);
}

TEST_F(ReadCostTest, AReaderThatLagsPaysOnlyForWhatWasDeletedSince) {
  node_.store().WarmUpStep();
  PutMany("p/", 9000);
  for (int i = 0; i < 8990; ++i)
    node_.Append(CommandType::kDeleteRange, DeleteOf(Numbered("p/", i)));
  node_.ApplyPending(/*batch=*/50);
  etcdserverpb::RangeRequest request = PageFrom("p/", 0);
  request.set_revision(node_.store().revision() - 500);
  EXPECT_LT(WorkOf(request, 510).keys, 1500);
}

TEST_F(ReadCostTest, ARangeThatIsReadOftenGetsIntoAFullIndex) {
  PutMany("p/", 100);
  node_.Restart();
  PutMany("q/", 25'000);
  for (int reads = 0; reads < 200; ++reads) Read(PageFrom("p/", 0));
  EXPECT_EQ(RecordsSkippedBy([&](MvccView*) { Read(PageFrom("p/", 0)); }), 0);
}

TEST_F(ReadCostTest, AReadStopsWhenItIsToldTo) {
  PutMany("p/", 1000);
  const auto ten_keys = [this](const ScanWork&) { return ++scanned_ < 10; };
  const auto stopped = node_.store().Range(PageFrom("p/", 5), {.may_go_on = ten_keys});
  EXPECT_EQ(stopped.status().code(), Code::kCancelled);
  EXPECT_EQ(scanned_, 10);
  EXPECT_EQ(Read(PageFrom("p/", 5)).count(), 1000);
}

TEST_F(ReadCostTest, APageEndsAtItsSize) {
  PutMany("p/", 10, std::string(1000, 'v'));
  const auto page = node_.store().Range(PageFrom("p/", 0), {.page_bytes = 3000});
  EXPECT_EQ(page->kvs_size(), 3);
  EXPECT_TRUE(page->more());
  EXPECT_EQ(page->count(), 10);
  EXPECT_FALSE(node_.store().Range(PageFrom(Numbered("p/", 7), 0), {.page_bytes = 3000})->more());
}

TEST_F(ReadCostTest, CompactedVersionsOfBusyKeysAreNotSteppedOver) {
  for (int version = 0; version < 300; ++version) PutMany("p/", 10);
  CompactToNow();
  EXPECT_LT(RecordsSkippedBy([&](MvccView* view) { EXPECT_EQ(KeysIn(view, "p/", "p0"), 10); }), 50);
}

TEST_F(ReadCostTest, RemovedKeysBehindARangeAreNotSteppedOver) {
  PutMany("a/", 3);
  PutMany("b/", 2000);
  PutMany("c/", 3);
  node_.Delete("b/", "b0");
  node_.Put("z", "");
  CompactToNow();
  const auto read = [&](MvccView* view) {
    std::optional<KeyVersion> found;
    EXPECT_EQ(KeysIn(view, "a/", "a0"), 3);
    EXPECT_TRUE(view->Get("a/none", node_.store().revision(), &found).ok());
    EXPECT_FALSE(found);
    EXPECT_EQ(KeysIn(view, "c/", "c0"), 3) << "the bound of one read does not cut the next";
  };
  EXPECT_LT(RecordsSkippedBy(read), 50);
}

TEST_F(ReadCostTest, TheFirstPageAfterAStartReadsOnlyItsOwnValues) {
  PutMany("p/", 500, std::string(6000, 'v'));
  PutMany("p/", 100, std::string(6000, 'w'));
  node_.Restart();
  const ScanWork work = WorkOf(PageFrom("p/", 10), 500);
  EXPECT_GE(work.bytes, 10 * 6000);
  EXPECT_LT(work.bytes, 10 * 6000 + 500 * 20);
}

TEST_F(ReadCostTest, AListOfLargeValuesLeavesTheCacheToOtherReads) {
  PutMany("p/", 500, std::string(8000, 'v'));
  node_.Restart();
  const auto cached = [this] {
    return node_.engine().IntProperty(node_.engine().kv().get(), "rocksdb.block-cache-usage");
  };
  const uint64_t before = cached();
  for (int first = 0; first < 500; first += 20) {
    const etcdserverpb::RangeResponse page = Read(PageFrom(Numbered("p/", first), 20));
    ASSERT_EQ(page.kvs_size(), 20);
    for (const auto& kv : page.kvs()) ASSERT_EQ(kv.value(), std::string(8000, 'v'));
  }
  EXPECT_LT(cached(), before + 500 * 8000 / 10);
}

TEST_F(ReadCostTest, ASortedRangeReadsOnlyTheValuesThatItReturns) {
  PutMany("p/", 100, std::string(6000, 'v'));
  node_.Put(Numbered("p/", 7), std::string(7000, 'w'));
  etcdserverpb::RangeRequest newest = PageFrom("p/", 1);
  newest.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  newest.set_sort_target(etcdserverpb::RangeRequest::MOD);
  EXPECT_EQ(Read(newest).kvs(0).value(), std::string(7000, 'w'));
  EXPECT_LT(WorkOf(newest, 100).bytes, 7000 + 100 * 20);
}

TEST_F(ReadCostTest, ACountInATransactionScansAlmostNothing) {
  PutMany("p/", 5000);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = PageFrom("p/", 1);
  const auto count = [this](const ScanWork&) { return ++scanned_ > 0; };
  for (const int most : {5010, 10}) {
    scanned_ = 0;
    const auto answer = node_.store().ReadOnlyTxn(txn, {.may_go_on = count}).value();
    EXPECT_EQ(answer.responses(0).response_range().count(), 5000);
    EXPECT_LT(scanned_, most);
  }
}

TEST_F(ReadCostTest, DeletedKeysCostOnlyTheFirstListThatMeetsThem) {
  PutMany("p/", 20'002);
  node_.Delete(Numbered("p/", 1), Numbered("p/", 20'001));
  // The tombstones of the compact revision stay. The next compaction leaves RocksDB's markers.
  for (int compactions = 0; compactions < 2; ++compactions) {
    node_.Put("z", "");
    node_.Compact(node_.store().revision() - 1 + compactions);
    node_.CompactAll(10'000);
    node_.Restart();
    EXPECT_GT(WorkOf(PageFrom("p/", 0), 2).keys, 19'000) << "they count as work";
    EXPECT_LT(WorkOf(PageFrom("p/", 0), 2).keys, 10);
  }
  node_.Put(Numbered("p/", 10'000), "back");
  EXPECT_EQ(Read(PageFrom("p/", 0)).kvs(1).value(), "back");
}

TEST_F(ReadCostTest, AGetOfADeletedKeyDoesNotPassAllItsCompactedVersions) {
  for (int version = 0; version < 3000; ++version) node_.Append(CommandType::kPut, PutOf("k", "v"));
  node_.ApplyPending();
  node_.Delete("k");
  node_.Put("z", "");
  CompactToNow();
  const auto get = [&](MvccView* view) {
    std::optional<KeyVersion> found;
    EXPECT_TRUE(view->Get("k", node_.store().revision(), &found).ok());
    EXPECT_FALSE(found);
  };
  EXPECT_LT(RecordsSkippedBy(get), 600);
  node_.Restart();
  node_.Put("k", "again");
  EXPECT_EQ(node_.Get("k")->kvs(0).version(), 1);
}

TEST_F(ReadCostTest, JumpingOverDeletedKeysNeverMissesALiveOne) {
  const char* const given = std::getenv("RAFTKV_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  SCOPED_TRACE("replay: RAFTKV_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  const auto below = [&random](size_t bound) { return static_cast<int>(random() % bound); };
  constexpr int kKeySpace = 4000;
  std::set<int> live;
  std::map<int64_t, std::set<int>> states;  // by revision
  int jumps = 0;
  for (int round = 0; round < 120; ++round) {
    const int first = below(kKeySpace);
    const int choice = round % 40 == 0 ? 0 : 1 + below(9);
    if (choice == 0) {
      PutMany("p/", kKeySpace);
      for (int key = 0; key < kKeySpace; ++key) live.insert(key);
    } else if (choice < 4) {
      const int end = first + below(kKeySpace);
      node_.Delete(Numbered("p/", first), Numbered("p/", end));
      live.erase(live.lower_bound(first), live.lower_bound(end));
    } else if (choice < 8) {
      node_.Put(Numbered("p/", first), std::string(below(2) * 600, 'v'));
      live.insert(first);
    } else if (choice == 8) {
      ASSERT_TRUE(node_.engine().FlushKv().ok());
    } else {
      states.erase(states.begin(), std::next(states.begin(), below(states.size())));
      node_.Compact(states.begin()->first);
      node_.CompactAll(10'000);
    }
    states[node_.store().revision()] = live;
    for (int reads = 0; reads < 3; ++reads) {
      const auto& [revision, keys] =
          *std::prev(states.end(), 1 + (below(2) == 0 ? 0 : below(states.size())));
      const int from = below(2) * below(kKeySpace);
      etcdserverpb::RangeRequest request = PageFrom(Numbered("p/", from), 5);
      request.set_revision(revision);
      const std::vector<int> expected(keys.lower_bound(from), keys.end());
      const etcdserverpb::RangeResponse page = Read(request);
      ASSERT_EQ(page.count(), std::ssize(expected)) << "round " << round;
      ASSERT_EQ(page.kvs_size(), std::min<int64_t>(5, std::ssize(expected)));
      for (int i = 0; i < page.kvs_size(); ++i) {
        ASSERT_EQ(page.kvs(i).key(), Numbered("p/", expected[i]));
      }
      const int passed = (expected.size() > 5 ? expected[5] : kKeySpace) - from;
      if (passed > 2000 && WorkOf(request, page.count()).keys < 1500) ++jumps;
    }
  }
  EXPECT_GT(jumps, given != nullptr ? -1 : 5);
}

TEST_F(ReadCostTest, ACompareAndItsPutShareOneSeek) {
  PutMany("p/", 3);
  node_.Restart();  // The index of live keys forgets them.
  const auto seeks_of = [this](CommandType type, const google::protobuf::MessageLite& request) {
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    EXPECT_TRUE(node_.Apply(type, request).status.ok());
    return rocksdb::get_perf_context()->seek_child_seek_count;
  };
  node_.Put(Numbered("p/", 0), "the first write after a start may read more");
  const uint64_t plain = seeks_of(CommandType::kPut, PutOf(Numbered("p/", 1), "w"));
  ASSERT_GT(plain, 0u);
  const auto txn = Proto<etcdserverpb::TxnRequest>(R"(
      compare { key: "p/1000002" target: MOD mod_revision: 4 }
      success { request_put { key: "p/1000002" value: "w" } })");
  EXPECT_EQ(seeks_of(CommandType::kTxn, txn), plain);
  EXPECT_EQ(node_.Get("p/1000002").value().kvs(0).version(), 2);
}

// Reads the history from `from` on in short steps, as a watch does, and describes each change.
std::vector<std::string> HistoryFrom(KvStore* store, int64_t from,
                                     std::shared_ptr<VersionsAhead> ahead) {
  const auto text = [](const KeyVersion& one) {
    return testing::PrintToString(std::tuple(one.key, one.mod.main, one.mod.sub, one.tombstone,
                                             one.create_revision, one.version, one.lease)) +
           std::string(one.value);
  };
  HistoryRequest request{.from = from, .entries_max = 50, .ahead = std::move(ahead)};
  request.wanted = [](std::string_view) { return Wanted::kChangeAndReplaced; };
  std::vector<std::string> all;
  while (request.from <= store->revision()) {
    const auto changes = store->ReadHistory(request).value().changes;
    for (const Change& change : changes->list)
      all.push_back(text(change.version) + (change.replaced ? text(*change.replaced) : ""));
    request.from = changes->last + 1;
  }
  return all;
}

TEST_F(ReadCostTest, AWatchFromThePastReadsManyVersionsOfABusyKeyAtOnce) {
  for (int round = 0; round < 200; ++round) PutMany("p/", 10, std::to_string(round));
  const auto expected = HistoryFrom(&node_.store(), 2, nullptr);
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  EXPECT_EQ(HistoryFrom(&node_.store(), 2, std::make_shared<VersionsAhead>(1 << 20)), expected);
  EXPECT_GT(rocksdb::get_perf_context()->get_from_memtable_count, 0u);
  EXPECT_LT(rocksdb::get_perf_context()->get_from_memtable_count, expected.size() / 5);
}

TEST_F(ReadCostTest, ReadingAheadChangesNoEvent) {
  Rng rng(1);
  for (int i = 0; i < 3000; ++i) {
    // Bursts of one key upset the guess at its pace.
    const std::string key = Numbered("p/", i % 1000 < 800 ? static_cast<int>(rng.Below(12)) : 0);
    if (rng.Percent(2)) {
      node_.Delete(key);
    } else {
      node_.Put(key, std::string(rng.Below(rng.Percent(3) ? 3000 : 3), 'v') + std::to_string(i));
    }
    ASSERT_TRUE(i != 1500 || node_.engine().FlushKv().ok());
  }
  const std::array aheads{std::make_shared<VersionsAhead>(1 << 20),
                          std::make_shared<VersionsAhead>(10'000)};
  const int64_t last = node_.store().revision();
  for (const int64_t from : {int64_t{2}, int64_t{1000}, last - 30, last - 8}) {
    node_.Compact(from);
    node_.CompactAll(1000);
    const auto expected = HistoryFrom(&node_.store(), from, nullptr);
    for (const auto& ahead : aheads)
      EXPECT_EQ(HistoryFrom(&node_.store(), from, ahead), expected) << from;
  }
}

TEST_F(ReadCostTest, AQuietNodeJoinsTheTablesThatItHasFlushed) {
  const auto flush = [this](int tables) {
    for (int i = 0; i < tables; ++i) {
      PutMany("p/", 1000);
      ASSERT_TRUE(node_.engine().FlushKv().ok());
    }
  };
  flush(4);
  ASSERT_TRUE(node_.engine().ResizeMemtables(1 << 20, node_.engine().log_memtable_bytes()).ok());
  wal::MergeDriver merges(&node_.engine());
  merges.free_bytes = uint64_t{100} << 30;
  for (int i = 0; i < 3; ++i)
    EXPECT_TRUE(merges.Step().jobs.empty()) << "they are from before the start";
  for (int i = 0; i < 6; ++i) {
    flush(1);
    EXPECT_TRUE(merges.Step().jobs.empty()) << "it is busy";
  }
  const auto content = node_.RawContent();
  merges.Settle();
  EXPECT_EQ(merges.facts.kv.levels.front().files.size(), 4u + 1 + 1);
  EXPECT_EQ(node_.RawContent(), content);
}

TEST_F(ReadCostTest, TheNextPageOfALargeListNeedsNoNewBuffers) {
  PutMany("p/", 500, std::string(10'000, 'v'));
  const auto pool = std::make_shared<BufferPool>();
  EncodedKeys keys;
  keys.UseBuffersOf(pool.get());
  for (const int first : {0, 10}) {
    const auto request = PageFrom(Numbered("p/", first), 480);
    EncodedMessage page = keys.TakeAnswer(node_.store().Range(request, {.encoded = &keys}).value());
    EXPECT_EQ(pool->bytes(), 0u);
    EXPECT_TRUE(Join(std::move(page)) == Read(request).SerializeAsString());
    EXPECT_GE(pool->bytes(), 3u << 20);
  }
}

}  // namespace
}  // namespace raftkv::store
