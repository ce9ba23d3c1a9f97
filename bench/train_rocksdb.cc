// Uses RocksDB roughly as a node does, so that the compiler learns which of its code runs most:
// train_rocksdb NEW-DIRECTORY. scripts/build-rocksdb runs it.
//
// It needs only RocksDB, so a change to raftkv never rebuilds that library. If it drifts from
// store/engine/engine_options.cc, the library merely gets less fast.
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

namespace {

constexpr int kKeys = 20'000;
constexpr int kPutsPerRound = 10'000;
constexpr int kPutsPerBatch = 10;
constexpr int kRounds = 24;
constexpr int kRoundsPerCompaction = 8;

void Check(const rocksdb::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "train_rocksdb: %s\n", status.ToString().c_str());
  std::_Exit(1);
}

std::string Numbered(char kind, int number) { return kind + std::to_string(100'000'000 + number); }

// Returns the key that a revision writes. The prime scatters the keys.
std::string KeyOf(int revision) { return Numbered('d', revision % kKeys * 7919 % kKeys); }

std::string VersionOf(int revision) {
  return KeyOf(revision) + Numbered('/', kRounds * kPutsPerRound - revision);
}

rocksdb::ColumnFamilyOptions KvOptions() {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(4 << 20, /*num_shard_bits=*/1);
  table.block_size = 8 << 10;
  table.checksum = rocksdb::kXXH3;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.whole_key_filtering = false;
  rocksdb::ColumnFamilyOptions family;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  family.prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(KeyOf(0).size()));
  family.sst_partitioner_factory = rocksdb::NewSstPartitionerFixedPrefixFactory(0);
  family.memtable_prefix_bloom_size_ratio = 0.005;
  family.level_compaction_dynamic_level_bytes = true;
  family.compression_per_level = {rocksdb::kNoCompression, rocksdb::kLZ4Compression};
  family.bottommost_compression = rocksdb::kZSTD;
  family.enable_blob_files = true;
  family.min_blob_size = 2 << 10;
  family.blob_compression_type = rocksdb::kLZ4Compression;
  family.blob_cache = table.block_cache;
  // The profile's counters are not atomic, so only one thread should work at a time.
  family.disable_auto_compactions = true;
  return family;
}

class Workload {
 public:
  Workload(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv) : db_(db), kv_(kv) {}

  void Run() {
    for (int round = 1; round <= kRounds; ++round) {
      for (int i = 0; i < kPutsPerRound / kPutsPerBatch; ++i) Put();
      Get();
      Scan();
      const bool compacts = round % kRoundsPerCompaction == 0;
      if (compacts) DeleteOldVersions();
      Check(db_->Flush({}, {db_->DefaultColumnFamily(), kv_}));
      if (compacts) Check(db_->CompactRange({}, kv_, nullptr, nullptr));
    }
  }

 private:
  void Put() {
    rocksdb::WriteBatch log;
    rocksdb::WriteBatch state;
    for (int i = 0; i < kPutsPerBatch; ++i, ++revision_) {
      const std::string value(revision_ % 16 == 0 ? 4000 : 200, 'v');
      Check(log.Put(Numbered('e', revision_), value));
      Check(state.Put(kv_, Numbered('r', revision_), KeyOf(revision_)));
      Check(state.Put(kv_, VersionOf(revision_), value));
    }
    Check(db_->Write({}, &log));
    Apply(&state);
  }

  void Get() {
    for (int revision = revision_ - 1; revision >= compacted_; revision -= 13) {
      rocksdb::ReadOptions options;
      options.prefix_same_as_start = true;
      options.fill_cache = revision % 2 == 0;
      const auto it = Open(options);
      it->Seek(KeyOf(revision));
      Check(it->status());
      rocksdb::PinnableSlice value;
      Check(db_->Get(options, kv_, VersionOf(revision), &value));
    }
  }

  void Scan() {
    const rocksdb::Slice end("s");
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
    options.iterate_upper_bound = &end;
    options.max_skippable_internal_keys = 256;
    const auto it = Open(options);
    for (int revision = 0; revision < 1000; ++revision) it->Seek(KeyOf(revision));
    for (it->Seek("d"); it->Valid(); it->Next()) {
      if (it->key().empty() || it->value().empty()) Check(rocksdb::Status::Corruption("empty"));
    }
    Check(it->status());
  }

  void DeleteOldVersions() {
    while (compacted_ < revision_ - kKeys) {
      rocksdb::WriteBatch batch;
      for (int i = 0; i < 1000; ++i, ++compacted_) {
        Check(batch.Delete(kv_, VersionOf(compacted_)));
        Check(batch.Delete(kv_, Numbered('r', compacted_)));
      }
      Apply(&batch);
    }
  }

  void Apply(rocksdb::WriteBatch* batch) {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    Check(db_->Write(options, batch));
  }

  std::unique_ptr<rocksdb::Iterator> Open(rocksdb::ReadOptions options) {
    options.ignore_range_deletions = true;
    return std::unique_ptr<rocksdb::Iterator>(db_->NewIterator(options, kv_));
  }

  rocksdb::DB* const db_;
  rocksdb::ColumnFamilyHandle* const kv_;
  int revision_ = 0;
  int compacted_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) Check(rocksdb::Status::InvalidArgument("name a new directory for the database"));
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  rocksdb::Options options;
  options.create_if_missing = true;
  options.error_if_exists = true;
  options.allow_concurrent_memtable_write = false;
  options.allow_fallocate = false;
  options.disable_auto_compactions = true;
  options.compression = rocksdb::kNoCompression;
  rocksdb::DB* db = nullptr;
  Check(rocksdb::DB::Open(options, argv[1], &db));
  const std::unique_ptr<rocksdb::DB> owner(db);
  rocksdb::ColumnFamilyHandle* kv = nullptr;
  Check(db->CreateColumnFamily(KvOptions(), "kv", &kv));
  Workload(db, kv).Run();
  Check(db->DestroyColumnFamilyHandle(kv));
}
