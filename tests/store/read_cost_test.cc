// What reads cost, counted in keys and records instead of seconds.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <functional>
#include <string>

#include "store/mvcc/mvcc_view.h"
#include "store/store_harness.h"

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
    EXPECT_TRUE(view->Scan(KeyRange::Of(begin, end), node_.store().revision(), count).ok());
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

}  // namespace
}  // namespace raftkv::store
