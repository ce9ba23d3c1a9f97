#include "store/engine/engine_options.h"

#include <algorithm>
#include <thread>

#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include "store/engine/kv_prefix.h"
#include "store/engine/long_key_blocks.h"
#include "store/engine/long_key_weight.h"
#include "store/engine/memtable.h"
#include "store/engine/merge_readahead.h"
#include "store/engine/table_cuts.h"
#include "store/engine/write_room.h"
#include "store/files/wal_file_system.h"

namespace raftkv::store {
namespace {

// Tables of the log's two families wait in level 0 while the only thread for compactions merges kv.
// Writes of the log must not wait with them, as they would from 20 tables on.
constexpr int kLogLevel0Max = 1000;

rocksdb::WALRecoveryMode RecoveryMode(WalRecovery recovery) {
  switch (recovery) {
    case WalRecovery::kClean:
      // The scanner has accounted for every byte, so an error while replaying is damage that
      // happened since, or a bug: refuse.
      return rocksdb::WALRecoveryMode::kAbsoluteConsistency;
    case WalRecovery::kTornTail:
      return rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  }
  return rocksdb::WALRecoveryMode::kAbsoluteConsistency;
}

void SetDurability(const EngineOptions& options, rocksdb::DBOptions* db) {
  db->wal_recovery_mode = RecoveryMode(options.wal_recovery);
  // Replayed records go into tables before Open returns, so that the old WAL files are gone by the
  // time anything new is acknowledged. Engine::Open checks it after a torn tail.
  db->avoid_flush_during_recovery = false;
  // Closing is no act of durability: FlushKv and FlushAll are.
  db->avoid_flush_during_shutdown = true;
  // Atomic flushes would write the log out with every flush of kv. The order we need, log before
  // applied state, holds without: a flush first syncs the closed WAL files.
  db->atomic_flush = false;
  // A recycled file ends in valid-looking records of its former life, which the scanner would have
  // to tell from lost ones.
  db->recycle_log_file_num = 0;
  // With SyncWAL, 7.8 can falsely report a missing WAL file (fixed in 7.10).
  db->track_and_verify_wals_in_manifest = false;
  db->manual_wal_flush = false;
  db->wal_compression = rocksdb::kNoCompression;
  // fdatasync: the file's size and blocks are synced with it, its times need not be.
  db->use_fsync = false;
  // The log writer syncs each batch, so there is nothing to smooth.
  db->wal_bytes_per_sync = 0;
  // RocksDB would take 141 MiB for each WAL file and 70 MiB for each table that it begins, which a
  // small or nearly full disk does not have. wal_file_system.h allocates the WAL in small steps.
  db->allow_fallocate = false;
  // Checksums on everything read, and a read error or failed flush stops all writing.
  db->paranoid_checks = true;
  // After a failed sync nobody knows what is on the disk: the process ends, it does not resume.
  db->max_bgerror_resume_count = 0;
#if ROCKSDB_MAJOR < 10
  // A node starts without the OPTIONS file. If RocksDB 9.10 can't write it, it reports by default
  // that creating or dropping a column family failed, although the change took effect.
  db->fail_if_options_file_error = false;
#endif
}

void SetResources(const EngineOptions& options, rocksdb::DBOptions* db) {
  // An unflushed kv memtable pins every WAL file since its first write though none of its data is
  // in them; past this size RocksDB flushes what pins the oldest.
  db->max_total_wal_size = options.wal_bytes_max;
  // Three at least: one for flushes, and two for compactions. A long one, such as a rewrite's,
  // would else keep level 0 from being merged, until writes stop. Seven at most: with eight,
  // two flushes run at once, and before RocksDB 7.9 a failed one can then be repeated out of order.
  db->max_background_jobs =
      static_cast<int>(std::clamp(std::thread::hardware_concurrency(), 3u, 7u));
  // -1 would keep a descriptor and a table reader for every table there is. RocksDB takes ten off
  // for other files.
  db->max_open_files = options.open_tables_max + 10;
  // The limit holds for each shard. With the usual 64, files are closed long before it is reached.
  db->table_cache_numshardbits = options.open_tables_max > 64 ? 2 : 0;
  // Write tables out as they are made, not in one burst that would delay the log's syncs.
  db->bytes_per_sync = 256 << 10;
  db->writable_file_max_buffer_size = 256 << 10;
  db->compaction_readahead_size = MergeReadaheadBytes(options.scan_buffers_bytes);
  // Whoever lets go of a family that was replaced last, a reader perhaps, does not delete its files
  // itself: a background thread does.
  db->avoid_unnecessary_blocking_io = true;
  // Sampling every table's statistics at open costs a read per table; compaction does without.
  db->skip_stats_update_on_db_open = true;
  db->stats_persist_period_sec = 0;
  // Each column family has one writer, and our memtable allows no more.
  db->allow_concurrent_memtable_write = false;
  db->max_manifest_file_size = options.manifest_bytes_max;
}

// A table of small records has a filter of several MiB. If that does not fit one shard of the cache, it
// is read again for every key. RocksDB would make shards as small as 512 KiB.
int CacheShardBits(uint64_t cache_bytes) {
  constexpr uint64_t kShardBytesMin = 16 << 20;
  constexpr int kBitsMax = 6;
  int bits = 0;
  while (bits < kBitsMax && cache_bytes >> (bits + 1) >= kShardBytesMin) ++bits;
  return bits;
}

// Common to the three. The values of small families are overridden by the callers.
rocksdb::BlockBasedTableOptions TableOptions(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.block_size = 16 << 10;
  // table_file_system.cc refuses tables of another format or checksum.
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  // Indexes and filters live in the bounded cache, in pieces: memory does not grow with the number
  // of keys, and a miss reads 4 KiB instead of a whole table's filter.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  // An index holds whole keys, which can be of any size. So only those of flushed tables are pinned:
  // there are few of them, and every read looks at each.
  table.metadata_cache_options = {
      .top_level_index_pinning = rocksdb::PinningTier::kFlushedAndSimilar,
      .partition_pinning = rocksdb::PinningTier::kFlushedAndSimilar,
      .unpartitioned_pinning = rocksdb::PinningTier::kFlushedAndSimilar};
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.metadata_block_size = 4096;
  return table;
}

// Large values are written once, and compactions move references to them. Versions of raftkv that
// do not write blob files read them all the same.
void SetBlobFiles(const std::shared_ptr<rocksdb::Cache>& cache,
                  rocksdb::ColumnFamilyOptions* family) {
  family->enable_blob_files = true;
  family->min_blob_size = kLargeValueBytes;
  // A file is removed once nothing in it is in use: small ones go sooner.
  family->blob_file_size = kKvFileMebibytes << 20;
  // Skips over what does not compress.
  family->blob_compression_type = rocksdb::kLZ4Compression;
  // RocksDB would keep a buffer of this size for each file that a compaction reads values from.
  family->blob_compaction_readahead_size = 0;
  // Would move the oldest values in each compaction, whether that frees anything or not.
  // merges/rewrite.h moves them where it does.
  family->enable_blob_garbage_collection = false;
  // So one number bounds the memory of all that is cached.
  family->blob_cache = cache;
}

rocksdb::ColumnFamilyOptions RaftMetaFamilyOptions(const std::shared_ptr<rocksdb::Cache>& cache) {
  // A handful of records, one of them overwritten by every vote and now and then for the commit
  // hint.
  rocksdb::ColumnFamilyOptions family;
  family.write_buffer_size = 4 << 20;
  family.level0_slowdown_writes_trigger = kLogLevel0Max;
  family.level0_stop_writes_trigger = kLogLevel0Max;
  family.num_levels = 2;
  family.compression = rocksdb::kNoCompression;
  rocksdb::BlockBasedTableOptions table = TableOptions(cache);
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return family;
}

rocksdb::ColumnFamilyOptions RaftLogFamilyOptions(const EngineOptions& options,
                                                  const std::shared_ptr<rocksdb::Cache>& cache) {
  // Written in ascending order, cut from the front, read in stretches: tables do not overlap, so
  // that moving one down a level is a manifest entry, and few levels are enough. No filter: nobody
  // asks for an index that is not there.
  rocksdb::ColumnFamilyOptions family;
  family.memtable_factory = NewMemtableFactory();
  family.disable_auto_compactions = !options.merges_tables;
  family.write_buffer_size = options.log_memtable_bytes;
  family.max_write_buffer_number = 2;
  family.num_levels = 4;
  // Most entries are deleted before they reach a table, and the rest soon after.
  family.compression = rocksdb::kNoCompression;
  family.level0_file_num_compaction_trigger = 8;
  family.level0_slowdown_writes_trigger = kLogLevel0Max;
  family.level0_stop_writes_trigger = kLogLevel0Max;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(TableOptions(cache)));
  return family;
}

rocksdb::ColumnFamilyOptions KvFamilyOptions(const EngineOptions& options,
                                             const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions family;
  family.disable_auto_compactions = !options.merges_tables || options.has_merge_planner;
  family.write_buffer_size = options.kv_memtable_bytes;
  family.max_write_buffer_number = kKvMemtables;
  // Levels sized from the bottom up keep the space overhead near 10% whatever the data's size.
  family.level_compaction_dynamic_level_bytes = true;
  family.max_bytes_for_level_base = kLevelBaseMemtables * options.kv_memtable_bytes;
  // Flushes that bound the replay make small tables: the level below is rewritten once for several
  // of them. With 20 instead of 10 half as much is written (docs/operate/sizing.md). A read asks the
  // filters of all of them, which are pinned.
  family.level0_file_num_compaction_trigger = kLevel0Trigger;
  family.level0_slowdown_writes_trigger = kLevel0SlowsWrites;
  family.level0_stop_writes_trigger = kLevel0StopsWrites;
  if (options.has_log_writer) {
    family.max_write_buffer_number += WriteRoom::kSpareMemtables;
    family.level0_slowdown_writes_trigger += WriteRoom::kSpareTables;
    family.level0_stop_writes_trigger += WriteRoom::kSpareTables;
  }
  family.target_file_size_base = kKvFileMebibytes << 20;
  family.sst_partitioner_factory = std::make_shared<TableCuts>();
  family.table_properties_collector_factories.push_back(std::make_shared<LongKeyWeigher>());
  // None where tables live for seconds, cheap on the way down, tight at the bottom where most of
  // the data rests. With dynamic levels the second one is that of every level below 0.
  family.compression_per_level = {rocksdb::kNoCompression, rocksdb::kLZ4Compression};
  family.bottommost_compression = rocksdb::kZSTD;
  SetBlobFiles(cache, &family);
  rocksdb::BlockBasedTableOptions table = TableOptions(cache);
  // A put reads one block for one key where the cache does not have it: in a smaller one less is
  // read, checked and kept that nobody asked for. 4 KiB was no better than 8.
  table.block_size = 8 << 10;
  table.flush_block_policy_factory = std::make_shared<LongKeyBlocks>();
  // One filter entry per user key, not per version (kv_prefix.h): a put of a new key looks at no
  // data block. Whole keys are never asked for. Not partitioned: in 7.8 partitioned filters without
  // whole keys can miss data in backward seeks (rocksdb PR 12872, fixed in 9.5), and a missed
  // version would make this replica differ from the others.
  family.prefix_extractor.reset(NewKvPrefixTransform());
  // Each write sets bits at a random place, so the filter should fit the processor's cache.
  family.memtable_prefix_bloom_size_ratio = 0.005;
  family.memtable_factory = NewMemtableFactory();
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.whole_key_filtering = false;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return family;
}

}  // namespace

rocksdb::DBOptions DatabaseOptions(const EngineOptions& options) {
  rocksdb::DBOptions db;
  db.env = options.env != nullptr ? options.env : DefaultEnv();
  // With CURRENT lost, a second try with create_if_missing succeeded, on an empty database.
  db.create_if_missing = false;
  db.create_missing_column_families = false;
  SetDurability(options, &db);
  SetResources(options, &db);
  return db;
}

uint64_t LiveIndexBytes(const EngineOptions& options) { return options.block_cache_bytes / 4; }

std::vector<rocksdb::ColumnFamilyDescriptor> ColumnFamilies(
    const EngineOptions& options, const std::vector<std::string>& kv_families) {
  // Half of the cache is kept for indexes and filters: scans do not push them out.
  const uint64_t cache_bytes = options.block_cache_bytes - LiveIndexBytes(options);
  const std::shared_ptr<rocksdb::Cache> cache =
      rocksdb::NewLRUCache(cache_bytes, CacheShardBits(cache_bytes), false, 0.5);
  rocksdb::ColumnFamilyOptions unused;
  rocksdb::BlockBasedTableOptions no_cache;
  no_cache.no_block_cache = true;  // or it would get a cache of its own
  unused.table_factory.reset(rocksdb::NewBlockBasedTableFactory(no_cache));
  std::vector<rocksdb::ColumnFamilyDescriptor> families{
      {rocksdb::kDefaultColumnFamilyName, unused},
      {kRaftMetaFamily, RaftMetaFamilyOptions(cache)},
      {kRaftLogFamily, RaftLogFamilyOptions(options, cache)}};
  const rocksdb::ColumnFamilyOptions kv = KvFamilyOptions(options, cache);
  for (const std::string& name : kv_families) families.emplace_back(name, kv);
  return families;
}

rocksdb::Options StagedTableOptions(rocksdb::Env* env, bool has_large_values) {
  EngineOptions unused;
  unused.env = env;
  // The writer of a table reads none: a cache of no size is all it needs.
  rocksdb::Options options(DatabaseOptions(unused),
                           KvFamilyOptions(unused, rocksdb::NewLRUCache(0)));
  // They come from blob files, and return there at their first merge.
  if (has_large_values) options.bottommost_compression = options.blob_compression_type;
  return options;
}

}  // namespace raftkv::store
