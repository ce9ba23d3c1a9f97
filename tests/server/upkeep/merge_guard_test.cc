// A merge that does not fit the disk is stopped, and the database goes on. This runs RocksDB's
// threads, as a node does.
#include "store/engine/merge_guard.h"

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>

#include <gtest/gtest.h>

#include "common/rng.h"
#include "store/engine/engine.h"
#include "store/files/reserve_file_system.h"
#include "wal/hooked_fs.h"
#include "wal/merge_driver.h"
#include "wal/wal_testing.h"

namespace raftkv::wal {
namespace {

constexpr uint64_t kGuardReserveBytes = 1 << 20;
constexpr int kTablesForAMerge = 20;
constexpr int kTablesThatStopWrites = 60;

// A disk that only tables and blob files fill.
class SmallDisk : public HookedFileSystem {
 public:
  explicit SmallDisk(std::string directory) : directory_(std::move(directory)) {
    SetHook([this](FileOp op, const std::string& path) {
      if (op == FileOp::kAppend && path.ends_with(".sst")) holds_tables.wait(true);
      const bool fails = op == FileOp::kAppend && used() >= size;
      return fails ? rocksdb::IOStatus::NoSpace("the test's disk") : rocksdb::IOStatus::OK();
    });
  }

  rocksdb::IOStatus GetFreeSpace(const std::string&, const rocksdb::IOOptions&, uint64_t* bytes,
                                 rocksdb::IODebugContext*) override {
    *bytes = size - std::min<uint64_t>(size, used());
    return rocksdb::IOStatus::OK();
  }

  uint64_t used() const {
    uint64_t bytes = 0;
    std::error_code gone;
    for (const auto& file : std::filesystem::directory_iterator(directory_, gone)) {
      if (file.path().extension() != ".sst" && file.path().extension() != ".blob") continue;
      const uint64_t file_bytes = file.file_size(gone);
      if (!gone) bytes += file_bytes;
    }
    return bytes;
  }

  std::atomic<uint64_t> size{uint64_t{1} << 40};
  std::atomic<bool> holds_tables{false};  // writes to tables wait

 private:
  const std::string directory_;
};

class MergeGuardTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(BootstrapNode(path_).ok());
    Open();
    for (int i = 1; i < kTablesForAMerge; ++i) AddTable(100);
    // The merge gets a third of the room that it needs.
    disk_->size = disk_->used() * 4 / 3 + kGuardReserveBytes;
    AddTable(100);
    ASSERT_TRUE(Eventually([&] { return IsPaused(); }));
  }

  void Open(bool merges_tables = true) {
    engine_.reset();
    store::EngineOptions options = TestOptions(path_);
    options.merges_tables = merges_tables;
    options.env = env_.get();
    options.kv_memtable_bytes = 8 << 20;
    options.reserve_bytes = kGuardReserveBytes;
    options.has_merge_planner = true;
    auto engine = store::Engine::Open(options);
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = std::move(*engine);
    // The planner's sizes are so small that it takes this disk for a large one.
    merges_.emplace(engine_.get(),
                    store::MergeOptions{.reserve_bytes = kGuardReserveBytes, .mebibyte = 512});
    merges_->wait = [] { std::this_thread::sleep_for(std::chrono::milliseconds(10)); };
    merges_->Step();
  }

  // The tables' keys overlap, and their values do not compress.
  void AddTable(int keys) {
    for (int i = 0; i < keys; ++i) {
      std::string value(2000, '\0');
      for (char& byte : value) byte = static_cast<char>(rng_.Below(256));
      // Keys are long, so that a table of deletions has several blocks and can be split.
      const std::string key =
          std::to_string(rng_.Below(1000)) + "/" + std::to_string(keys_++) + value.substr(0, 100);
      const rocksdb::Status put = engine_->db()->Put(NoWal(), engine_->kv().get(), key, value);
      ASSERT_TRUE(put.ok()) << put.ToString();
    }
    const Status flushed = engine_->FlushKv();
    ASSERT_TRUE(flushed.ok()) << flushed;
  }

  void DeleteEveryOtherKey() {
    const store::FamilyHandle kv = engine_->kv();
    const std::unique_ptr<rocksdb::Iterator> it(engine_->db()->NewIterator({}, kv.get()));
    int seen = 0;
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      if (++seen % 2 == 0) continue;
      ASSERT_TRUE(engine_->db()->Delete(NoWal(), kv.get(), it->key()).ok());
    }
    ASSERT_TRUE(engine_->FlushKv().ok());
  }

  bool IsPaused() {
    return engine_->db()->GetOptions(engine_->kv().get()).disable_auto_compactions;
  }

  size_t Level0Tables() {
    rocksdb::ColumnFamilyMetaData data;
    engine_->db()->GetColumnFamilyMetaData(engine_->kv().get(), &data);
    return data.levels[0].files.size();
  }

  uint64_t LiveBytes() {
    std::vector<rocksdb::ColumnFamilyMetaData> families;
    engine_->db()->GetAllColumnFamilyMetaData(&families);
    uint64_t bytes = 0;
    for (const auto& family : families) bytes += family.size + family.blob_file_size;
    return bytes;
  }

  int KeysFound() {
    const std::unique_ptr<rocksdb::Iterator> it(
        engine_->db()->NewIterator({}, engine_->kv().get()));
    int found = 0;
    for (it->SeekToFirst(); it->Valid(); it->Next()) ++found;
    return found;
  }

  // RocksDB merges on threads of its own.
  bool Eventually(const std::function<bool()>& condition) {
    for (int looks = 0; looks < 3000 && !condition(); ++looks) {
      merges_->Step();
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return condition();
  }

  TempDir dir_{TempDir::kMemory};
  const std::string path_ = dir_.Sub("db");
  const std::shared_ptr<SmallDisk> disk_ = std::make_shared<SmallDisk>(path_);
  const std::unique_ptr<rocksdb::Env> env_ =
      rocksdb::NewCompositeEnv(store::NewReserveFileSystem(disk_));
  std::unique_ptr<store::Engine> engine_;
  std::optional<MergeDriver> merges_;
  Rng rng_{1};
  int keys_ = 0;
};

TEST_F(MergeGuardTest, AStoppedMergeGivesItsRoomBackAndGoesOnWhenTheDiskGrows) {
  EXPECT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  EXPECT_EQ(Level0Tables(), kTablesForAMerge);
  disk_->size = disk_->size * 2;
  EXPECT_TRUE(Eventually([&] { return Level0Tables() == 0; }));
  EXPECT_FALSE(IsPaused());
  EXPECT_EQ(KeysFound(), keys_);
}

TEST_F(MergeGuardTest, WritesDoNotWaitForPausedMergesEvenAfterARestart) {
  for (int i = 0; i < kTablesThatStopWrites; ++i) AddTable(1);
  // After the restart, RocksDB may find room to merge the small tables, so count them now.
  EXPECT_GT(Level0Tables(), kTablesThatStopWrites);
  Open();
  AddTable(1);
  EXPECT_EQ(KeysFound(), keys_);
}

TEST_F(MergeGuardTest, WritesDoNotWaitWhileAResumedMergeCatchesUp) {
  for (int i = 0; i < kTablesThatStopWrites; ++i) AddTable(1);
  disk_->holds_tables = true;
  disk_->size = disk_->size * 2;
  EXPECT_TRUE(Eventually([&] { return !IsPaused(); }));
  rocksdb::WriteOptions at_once;
  at_once.no_slowdown = true;
  EXPECT_TRUE(engine_->db()->Put(at_once, engine_->raft_log(), "key", "value").ok());
  disk_->holds_tables = false;
  disk_->holds_tables.notify_all();
  EXPECT_TRUE(Eventually([&] {
    const rocksdb::Options options = engine_->db()->GetOptions(engine_->kv().get());
    return Level0Tables() == 0 && options.level0_stop_writes_trigger == kTablesThatStopWrites;
  }));
}

TEST_F(MergeGuardTest, ADefragmentationMayUseTheReserveAndEndsThePause) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  disk_->size = 2 * disk_->used() + kGuardReserveBytes / 2;
  const Status merged = merges_->Defragment();
  ASSERT_TRUE(merged.ok()) << merged.ToString();
  EXPECT_TRUE(Eventually([&] { return !IsPaused(); }));
  EXPECT_EQ(KeysFound(), keys_);
}

TEST_F(MergeGuardTest, AMergeThatDoesNotFitIsMadeInSteps) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  const Status merged = merges_->Defragment();
  ASSERT_TRUE(merged.ok()) << merged;
  EXPECT_EQ(Level0Tables(), 0);
  EXPECT_TRUE(Eventually([&] { return !IsPaused(); }));
  EXPECT_EQ(KeysFound(), keys_);
}

TEST_F(MergeGuardTest, StepsFreeDeletedKeysThatAreSpreadOverAllTables) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  ASSERT_TRUE(merges_->Defragment().ok());
  DeleteEveryOtherKey();
  const uint64_t before = disk_->used();
  const Status merged = merges_->Defragment();
  ASSERT_TRUE(merged.ok()) << merged;
  EXPECT_LT(disk_->used(), before * 6 / 10);
  EXPECT_EQ(KeysFound(), keys_ / 2);
}

TEST_F(MergeGuardTest, StepsDoNotLetOlderTablesOvertakeDeletions) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  DeleteEveryOtherKey();
  const Status merged = merges_->Defragment();
  ASSERT_TRUE(merged.ok()) << merged;
  EXPECT_EQ(KeysFound(), keys_ / 2);
}

TEST_F(MergeGuardTest, AStepThatDoesNotFitFailsAndEndsNothing) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  // The files of the merge that has failed are deleted one by one.
  const uint64_t before = LiveBytes();
  ASSERT_TRUE(Eventually([&] { return disk_->used() == before; }));
  disk_->size = before + 100'000;
  EXPECT_EQ(merges_->Defragment().code(), Code::kResourceExhausted);
  EXPECT_TRUE(Eventually([&] { return disk_->used() == before; }));
  AddTable(1);
  EXPECT_EQ(KeysFound(), keys_);
}

TEST_F(MergeGuardTest, AStepThatMeetsDamageFailsAndEndsNothing) {
  ASSERT_TRUE(Eventually([&] { return disk_->size - disk_->used() > 2 * kGuardReserveBytes; }));
  rocksdb::ColumnFamilyMetaData data;
  engine_->db()->GetColumnFamilyMetaData(engine_->kv().get(), &data);
  std::fstream(path_ + data.levels[0].files.back().name).seekp(100'000) << "damage";
  const Status merged = merges_->Defragment();
  EXPECT_EQ(merged.code(), Code::kCorruption) << merged;
  AddTable(1);
}

TEST_F(MergeGuardTest, AMemberThatAwaitsHealingMergesNothing) {
  disk_->size = uint64_t{1} << 40;
  Open(/*merges_tables=*/false);
  merges_->facts.is_disk_full = true;
  for (int step = 0; step < 3; ++step) EXPECT_TRUE(merges_->Step().jobs.empty());
  EXPECT_TRUE(IsPaused());
}

TEST(ReserveFileSystemTest, ManySmallTablesOfOneMergeLeaveTheReserve) {
  const TempDir dir;
  const auto disk = std::make_shared<SmallDisk>(dir.Sub(""));
  disk->size = kGuardReserveBytes;
  const auto files = store::NewReserveFileSystem(disk);
  const auto writes = [&](const char* name) {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    return files->NewWritableFile(dir.Sub(name), {}, &file, nullptr).ok() &&
           file->Append(std::string(1000, 'x'), {}, nullptr).ok();
  };
  store::SetReserveOfThread(kGuardReserveBytes);
  EXPECT_TRUE(writes("1.sst"));  // it may be the empty table that RocksDB must finish
  EXPECT_FALSE(writes("2.sst"));
  store::SetReserveOfThread(kGuardReserveBytes);
  EXPECT_TRUE(writes("3.sst"));
  store::SetReserveOfThread(0);
}

}  // namespace
}  // namespace raftkv::wal
