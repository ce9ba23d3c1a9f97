// Fails each disk operation of a change to RocksDB's files in turn, and opens the database again.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/utilities/checkpoint.h>

#include "sim/machine/env.h"
#include "sim/machine/seams.h"
#include "store/engine/engine_options.h"
#include "store/files/open_database.h"

namespace raftkv::sim {
namespace {

using Change = std::function<rocksdb::Status(rocksdb::DB*)>;

constexpr char kOutsideTable[] = "/outside";

std::unique_ptr<rocksdb::DB> Open(SimEnv* env, uint64_t manifest_bytes_max) {
  rocksdb::Options options;
  options.table_factory = store::StagedTableOptions(env, false).table_factory;  // raftkv's format
  options.env = env;
  options.create_if_missing = true;
  options.max_manifest_file_size = manifest_bytes_max;
#if ROCKSDB_MAJOR >= 11
  options.max_manifest_space_amp_pct = 0;  // or RocksDB would raise that limit
#endif
  options.enable_blob_files = true;
  options.enable_blob_garbage_collection = true;  // so that a merge writes a blob file too
  options.blob_garbage_collection_age_cutoff = 1;
  // The simulation has one thread.
  options.max_file_opening_threads = 1;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status = rocksdb::DB::Open(options, "/db", store::OpenInto(&db));
  EXPECT_TRUE(status.ok()) << status.ToString();
  return db;
}

std::vector<std::string> ListedTables(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  std::vector<std::string> names;
  names.reserve(tables.size());
  for (const rocksdb::LiveFileMetaData& table : tables) names.push_back(table.name);
  return names;
}

void WriteTables(rocksdb::DB* db) {
  EXPECT_TRUE(db->Put({}, "key", "value").ok());
  EXPECT_TRUE(db->Flush({}).ok());
  rocksdb::SstFileWriter writer({}, db->GetOptions());
  EXPECT_TRUE(writer.Open(kOutsideTable).ok());
  EXPECT_TRUE(writer.Put("other", "value").ok());
  EXPECT_TRUE(writer.Finish().ok());
}

// Returns false if `change` has no more than `nth` operations, or if the database did not open.
bool FailAndReopen(const Change& change, int nth, uint64_t manifest_bytes_max) {
  SCOPED_TRACE("operation " + std::to_string(nth));
  SeedRocksDb(1);
  SimDisk disk(1, 4096);
  SimClock clock;
  SimEnv env(&disk, &clock, 1, 0);
  const SimEnv::Scope scope(&env);
  std::unique_ptr<rocksdb::DB> db = Open(&env, manifest_bytes_max);
  if (!db) return false;
  WriteTables(db.get());
  disk.SetFaultHook([&](DiskOp op, const std::string& path) {
    if (nth-- != 0) return DiskResult::kOk;
    // As on a network file system, a rename takes effect although it fails.
    if (const size_t arrow = path.find('>'); op == DiskOp::kRename) {
      EXPECT_EQ(disk.Rename(path.substr(0, arrow), path.substr(arrow + 1)), DiskResult::kOk);
    }
    return DiskResult::kIoError;
  });
  const rocksdb::Status changed = change(db.get());
  EXPECT_TRUE(changed.ok() || nth < 0) << changed.ToString();
  disk.SetFaultHook(nullptr);
  db.reset();  // Closing deletes the files that RocksDB takes to be unused.
  disk.Restart(CrashKind::kProcess);

  db = Open(&env, manifest_bytes_max);
  if (!db) return false;
  std::string value;
  EXPECT_TRUE(db->Get({}, "key", &value).ok());
  EXPECT_EQ(value, "value");
  const auto is_table = [](const std::string& path) {
    return path.starts_with("/db/") && path.ends_with(".sst");
  };
  EXPECT_EQ(std::ranges::count_if(disk.Files(), is_table), std::ssize(ListedTables(db.get())));
  const auto is_manifest = [](const std::string& path) { return path.starts_with("/db/MANIFEST"); };
  EXPECT_EQ(std::ranges::count_if(disk.Files(), is_manifest), 1);
  return nth < 0;
}

// The parameter is the MANIFEST's greatest size. With 1, each change starts a new file.
class SimManifestFailureTest : public testing::TestWithParam<uint64_t> {
 protected:
  static void FailEachOperation(const Change& change) {
    int nth = 0;
    while (FailAndReopen(change, nth, GetParam())) ++nth;
    EXPECT_GE(nth, 4);
  }
};

TEST_P(SimManifestFailureTest, TheDatabaseOpensAfterAFailedMerge) {
  FailEachOperation(
      [](rocksdb::DB* db) { return db->CompactFiles({}, ListedTables(db), /*output_level=*/1); });
}

TEST_P(SimManifestFailureTest, TheDatabaseOpensAfterAFailedImport) {
  FailEachOperation([](rocksdb::DB* db) {
    rocksdb::IngestExternalFileOptions options;
    options.move_files = true;
    options.write_global_seqno = false;
    return db->IngestExternalFile({kOutsideTable}, options);
  });
}

TEST_P(SimManifestFailureTest, AFailedCheckpointIsRemoved) {
  FailEachOperation([](rocksdb::DB* db) {
    rocksdb::Checkpoint* created = nullptr;
    EXPECT_TRUE(rocksdb::Checkpoint::Create(db, &created).ok());
    const std::unique_ptr<rocksdb::Checkpoint> checkpoint(created);
    rocksdb::Status status = checkpoint->CreateCheckpoint("/copy");
    EXPECT_TRUE(db->GetEnv()->FileExists("/copy.tmp").IsNotFound());
    return status;
  });
}

TEST(SimManifestTest, APowerCutJustAfterCurrentIsReplacedLeavesItsManifest) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SeedRocksDb(1);
    SimDisk disk(seed, 4096);
    SimClock clock;
    SimEnv env(&disk, &clock, 1, 0);
    const SimEnv::Scope scope(&env);
    std::unique_ptr<rocksdb::DB> db = Open(&env, /*manifest_bytes_max=*/1);
    ASSERT_TRUE(db->Put({}, "key", "value").ok());
    disk.SyncEverything();
    bool is_replaced = false;
    disk.SetFaultHook([&](DiskOp op, const std::string& path) {
      if (is_replaced) return DiskResult::kIoError;
      is_replaced = op == DiskOp::kRename && path.ends_with("CURRENT");
      return DiskResult::kOk;
    });
    EXPECT_FALSE(db->Flush({}).ok());
    db.reset();
    disk.Restart(CrashKind::kHarsh);
    ASSERT_NE(Open(&env, 1), nullptr) << "seed " << seed;
  }
}

// The MANIFEST names that file, so a check of the directory would take its loss for damage.
TEST(SimManifestTest, AFlushSavesTheNameOfTheNewWalFile) {
  SeedRocksDb(1);
  SimDisk disk(1, 4096);
  SimClock clock;
  SimEnv env(&disk, &clock, 1, 0);
  const SimEnv::Scope scope(&env);
  const std::unique_ptr<rocksdb::DB> db = Open(&env, /*manifest_bytes_max=*/1 << 20);
  ASSERT_TRUE(db->Put({}, "key", "value").ok());
  disk.SyncEverything();
  ASSERT_TRUE(db->Flush({}).ok());
  std::string newest;
  for (const std::string& path : disk.Files()) {
    if (path.ends_with(".log")) newest = std::max(newest, path);
  }
  EXPECT_TRUE(disk.IsDurable(newest)) << newest;
}

INSTANTIATE_TEST_SUITE_P(Sizes, SimManifestFailureTest, testing::Values(1, 1 << 20));

}  // namespace
}  // namespace raftkv::sim
