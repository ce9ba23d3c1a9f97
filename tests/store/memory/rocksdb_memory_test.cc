// RocksDB takes memory that no budget counts. These tests bound it.
#include <gtest/gtest.h>
#include <rocksdb/table_properties.h>

#include <chrono>
#include <future>
#include <random>
#include <string>
#include <vector>

#include "store/store_harness.h"

namespace raftkv::store {
namespace {

std::string NoiseOf(size_t bytes) {
  std::minstd_rand random(1);  // NOLINT(cert-msc51-cpp): it only must not compress
  std::string noise(bytes, '\0');
  for (char& byte : noise) byte = static_cast<char>(1 + random() % 255);
  return noise;
}

// While RocksDB writes a table, it holds several copies of the table's index.
TEST(RocksDbMemoryTest, AMergeEndsATableWhoseIndexIsFullOfLongKeys) {
  constexpr int kKeys = 8;
  TestNode node;
  const std::string noise = NoiseOf(300'000);
  for (int i = 0; i < kKeys; ++i) {
    const std::string name = "k" + std::to_string(i);
    for (int version = 0; version < 40; ++version) node.Put(name + noise, "v");
    for (const char* neighbour : {"", "\xff\xff"}) node.Put(name + neighbour, "v");
  }
  ASSERT_TRUE(node.engine().FlushKv().ok());
  rocksdb::DB* const db = node.engine().db();
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE(db->CompactRange(all, node.engine().kv().get(), nullptr, nullptr).ok());

  rocksdb::TablePropertiesCollection tables;
  ASSERT_TRUE(db->GetPropertiesOfAllTables(node.engine().kv().get(), &tables).ok());
  for (const auto& [name, table] : tables) EXPECT_LT(table->index_size, 3u << 20) << name;
  rocksdb::ColumnFamilyMetaData kv;
  db->GetColumnFamilyMetaData(node.engine().kv().get(), &kv);
  for (const auto& table : kv.levels.back().files)
    EXPECT_LT(table.smallestkey.size() + table.largestkey.size(), 100u);
  EXPECT_EQ(node.GetRange("k", "l")->count(), 3 * kKeys);
}

TEST(RocksDbMemoryTest, AScanLetsGoOfFlushedMemtablesAndStillSeesOneState) {
  TestNode node;
  const std::string noise = NoiseOf(100'000);
  std::vector<std::string> keys;
  for (int i = 10; i < 50; ++i) node.Put(keys.emplace_back("k" + std::to_string(i) + noise), "old");
  node.Put("l", "beyond the range");
  const auto memtable_bytes = [&node] {
    return node.engine().IntProperty(node.engine().kv().get(), "rocksdb.size-all-mem-tables");
  };
  const int64_t revision = node.store().revision();
  MvccView view = MvccView::ForAll(node.engine().db(), node.engine().kv());
  std::vector<std::string> seen;
  const auto visit = [&](const KeyVersion& version) {
    EXPECT_EQ(version.value, "old");
    if (seen.empty()) {
      node.Put(keys.back(), "new");
      node.Compact(node.store().revision());
      node.CompactAll();
      EXPECT_TRUE(node.engine().FlushKv().ok());
      EXPECT_GT(memtable_bytes(), keys.size() * noise.size());
    }
    seen.emplace_back(version.key);
    return true;
  };
  ASSERT_TRUE(view.Scan(KeyRange::Of("k", "l"), revision, Values::kLoad, visit).ok());
  EXPECT_TRUE(seen == keys);
  EXPECT_LT(memtable_bytes(), 1u << 20);
}

TEST(RocksDbMemoryTest, BatchesThatAreLargerThanAMemtableWaitForItsFlush) {
  TestNode node([](EngineOptions options) {
    options.has_log_writer = true;
    options.kv_memtable_bytes = 1 << 20;
    return options;
  });
  const std::string value(1'400'000, 'v');
  ASSERT_TRUE(node.engine().db()->PauseBackgroundWork().ok());
  for (const char* key : {"a", "b"}) node.Put(key, value);
  auto third = std::async(std::launch::async, [&] { node.Put("c", value); });
  EXPECT_EQ(third.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  ASSERT_TRUE(node.engine().db()->ContinueBackgroundWork().ok());
  third.get();
}

}  // namespace
}  // namespace raftkv::store
