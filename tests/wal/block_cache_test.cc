// What a search for a key reads from the disk.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/sst_file_writer.h>

#include <memory>
#include <string>

#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "wal/wal_testing.h"

namespace raftkv::wal {
namespace {

// The usual cache and a full table have the same proportions, but take too long to fill.
TEST(BlockCacheTest, TheFilterOfALargeTableIsReadOnce) {
  const TempDir dir(TempDir::kMemory);
  const auto key = [](int number) {
    return "d" + std::to_string(10'000'000 + number) + std::string("\0\1", 2);
  };
  const std::string table = dir.Sub("table.sst");
  rocksdb::SstFileWriter writer({}, store::StagedTableOptions());
  ASSERT_TRUE(writer.Open(table).ok());
  for (int i = 0; i < 500'000; ++i) ASSERT_TRUE(writer.Put(key(2 * i), "").ok());
  ASSERT_TRUE(writer.Finish().ok());
  const store::EngineOptions options{.path = dir.Sub("db"), .block_cache_bytes = 5 << 20};
  const store::NodeIdentity identity{.cluster = ClusterId(1), .node = NodeId(1), .node_name = "n"};
  ASSERT_TRUE(store::Engine::Bootstrap(options, identity, {}, {table}).ok());
  const auto engine = store::Engine::Open(options).value();

  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  std::string value;
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(engine->db()->Get({}, engine->kv().get(), key(2 * i + 1), &value).IsNotFound());
  }
  EXPECT_GE(rocksdb::get_perf_context()->bloom_sst_miss_count, 15u);
  EXPECT_LE(rocksdb::get_perf_context()->filter_block_read_count, 1u);
}

}  // namespace
}  // namespace raftkv::wal
