// Merges in tiers on a real database, whose contents are compared with a map. Time is by hand.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <thread>

#include <gtest/gtest.h>

#include "common/rng.h"
#include "store/engine/engine_options.h"
#include "store/files/held_files.h"
#include "store/files/reserve_file_system.h"
#include "store/merges/tier_plan.h"
#include "wal/hooked_fs.h"
#include "wal/merge_driver.h"
#include "wal/wal_testing.h"

namespace raftkv::wal {
namespace {

class TierMergerTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kPlenty = uint64_t{1} << 40;
  static constexpr int kKeys = 2500;  // about 20 memtables

  void SetUp() override {
    disk_->SetHook([this](FileOp op, const std::string& path) {
      if (op == FileOp::kCreate && path.ends_with(".sst") && holds_next_table_.exchange(false)) {
        is_held_ = true;
        is_held_.wait(true);
      }
      return rocksdb::IOStatus::OK();
    });
    ASSERT_TRUE(BootstrapNode(path_).ok());
    Open();
    for (int key = 0; key < kKeys; ++key) Put(key);
    ASSERT_TRUE(engine_->db()->CompactRange({}, engine_->kv().get(), nullptr, nullptr).ok());
    Step();
  }

  void TearDown() override {
    Release();
    ExpectContents();
    Open();
    ExpectContents();
  }

  void Open() {
    engine_.reset();
    store::EngineOptions options = TestOptions(path_);
    options.env = env_.get();
    options.kv_memtable_bytes = 128 << 10;
    options.has_merge_planner = true;
    engine_ = store::Engine::Open(options).value();
    merges_.emplace(engine_.get(), store::MergeOptions{});
  }

  void Put(uint64_t key) {
    std::string& value = expected_[std::to_string(key)];
    value.resize(1000);
    for (char& byte : value) byte = static_cast<char>(rng_.Below(256));
    ASSERT_TRUE(engine_->db()->Put(NoWal(), engine_->kv().get(), std::to_string(key), value).ok());
  }

  // Some keys change in most tables, so a wrong order of tables would show.
  void AddTable(int puts) {
    for (int i = 0; i < puts; ++i) Put(rng_.Below(i == 0 ? 20 : kKeys));
    const std::string key = std::to_string(rng_.Below(40));
    expected_.erase(key);
    ASSERT_TRUE(engine_->db()->Delete(NoWal(), engine_->kv().get(), key).ok());
    ASSERT_TRUE(engine_->FlushKv().ok());
  }

  store::MergeOrders Step(uint64_t free_bytes = kPlenty) {
    merges_->free_bytes = free_bytes;
    return merges_->Step();
  }

  void HoldAMergeOfAll() {
    for (int i = 0; i < 15; ++i) AddTable(80);
    holds_next_table_ = true;
    held_ = std::async(std::launch::async, [this, job = merges_->Plan().jobs.at(0)] {
      return merges_->executor.Run(job, &canceled_);
    });
    WaitUntil([this] { return is_held_.load(); });
  }

  void Release() {
    is_held_ = false;
    is_held_.notify_all();
    if (held_.valid()) merges_->results.emplace_back(store::MergeJob::kMain, held_.get());
  }

  static void WaitUntil(const std::function<bool()>& condition) {
    for (int looks = 0; looks < 60'000 && !condition(); ++looks) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    ASSERT_TRUE(condition());
  }

  rocksdb::ColumnFamilyMetaData Tables() {
    rocksdb::ColumnFamilyMetaData data;
    engine_->db()->GetColumnFamilyMetaData(engine_->kv().get(), &data);
    return data;
  }
  size_t Level0Tables() { return Tables().levels.front().files.size(); }

  size_t TableFiles() const {
    size_t count = 0;
    for (const auto& file : std::filesystem::directory_iterator(path_)) {
      if (file.path().extension() == ".sst") ++count;
    }
    return count;
  }

  // Returns how many deleted tables still take space.
  size_t HeldTables() const {
    size_t count = 0;
    std::ifstream maps("/proc/self/maps");
    for (std::string line; std::getline(maps, line);)
      count += line.find(path_) != std::string::npos && line.ends_with(".sst (deleted)");
    return count;
  }

  void ExpectContents(int keys = kKeys) {
    for (int i = 0; i < keys; ++i) {
      const std::string key = std::to_string(i);
      std::string value;
      const rocksdb::Status status = engine_->db()->Get({}, engine_->kv().get(), key, &value);
      ASSERT_TRUE(expected_.contains(key) ? value == expected_[key] : status.IsNotFound()) << key;
    }
  }

  TempDir dir_{TempDir::kMemory};
  const std::string path_ = dir_.Sub("db");
  std::atomic<bool> holds_next_table_{false};
  std::atomic<bool> is_held_{false};
  const std::shared_ptr<HookedFileSystem> disk_ = std::make_shared<HookedFileSystem>();
  const std::unique_ptr<rocksdb::Env> env_ =
      rocksdb::NewCompositeEnv(store::NewReserveFileSystem(disk_));
  std::unique_ptr<store::Engine> engine_;
  std::optional<MergeDriver> merges_;
  std::atomic<bool> canceled_{false};
  std::future<store::MergeResult> held_;
  std::map<std::string, std::string> expected_;
  Rng rng_{1};
};

TEST_F(TierMergerTest, NewTablesStayInLevel0UntilAllAreMerged) {
  int merges_of_all = 0;
  for (int i = 0; i < 160; ++i) {
    AddTable(1 + static_cast<int>(rng_.Below(30)));
    Step();
    const rocksdb::ColumnFamilyMetaData tables = Tables();
    ASSERT_EQ(tables.size, tables.levels.front().size + tables.levels.back().size);
    ASSERT_LT(Level0Tables(), store::kTierTablesMax);
    if (Level0Tables() == 0) ++merges_of_all;
    ExpectContents(40);
  }
  EXPECT_EQ(merges_of_all, 2);
}

TEST_F(TierMergerTest, TablesAreJoinedWhileAllOthersAreBeingMerged) {
  HoldAMergeOfAll();
  const size_t held = Level0Tables();
  for (size_t i = 0; i < store::kTierTablesMax; ++i) AddTable(5);
  Step();
  WaitUntil([&] { return Level0Tables() == held + 1; });
  ExpectContents();
  Release();
  EXPECT_EQ(Level0Tables(), 1);
}

TEST_F(TierMergerTest, TheOldTablesAreFreedGraduallyUntilTheJobIsCanceled) {
  for (int i = 0; i < 15; ++i) AddTable(80);
  store::MergeJob job = merges_->Plan().jobs.at(0);
  ASSERT_GT(job.freed_bytes_per_second, 0);
  job.freed_bytes_per_second = 1;
  held_ = std::async(std::launch::async, [&] { return merges_->executor.Run(job, &canceled_); });
  WaitUntil([&] { return HeldTables() == job.tables.size(); });
  EXPECT_EQ(Level0Tables(), 0);
  ExpectContents();
  canceled_ = Step(/*free_bytes=*/1 << 30).cancels;
  EXPECT_TRUE(canceled_.exchange(true));
  EXPECT_TRUE(held_.get().ok());
  EXPECT_EQ(HeldTables(), 0);
}

TEST_F(TierMergerTest, HeldFilesGoOneByOneAtTheGivenRate) {
  store::HeldFiles files;
  for (const char* name : {"/a.sst", "/b.sst"}) {
    std::ofstream(path_ + name) << std::string(1000, 'x');
    files.Add(path_ + name);
    std::filesystem::remove(path_ + name);
  }
  files.Add(path_ + "/missing.sst");
  std::map<size_t, int64_t> waited_us;  // by the number of files that were held meanwhile
  files.Release(/*bytes_per_second=*/8000, [&](std::chrono::microseconds pause) {
    waited_us[HeldTables()] += pause.count();
    return true;
  });
  EXPECT_EQ(waited_us, (std::map<size_t, int64_t>{{1, 125'000}, {2, 125'000}}));
  EXPECT_EQ(HeldTables(), 0);
}

TEST_F(TierMergerTest, AnInterruptedMergeLeavesNothingBehindAndIsRepeated) {
  HoldAMergeOfAll();
  const size_t files = TableFiles();
  canceled_ = true;
  Release();
  EXPECT_EQ(Level0Tables(), 15);
  WaitUntil([&] { return TableFiles() <= files; });
  AddTable(1);
  Step();
  EXPECT_EQ(Level0Tables(), 0);
}

TEST_F(TierMergerTest, ADiskThatFillsUpHandsMergingBackToRocksDbForAWhile) {
  HoldAMergeOfAll();
  canceled_ = Step(/*free_bytes=*/1 << 30).cancels;
  EXPECT_TRUE(canceled_);
  Release();
  EXPECT_EQ(Step().settings.level0_trigger, store::kLevel0Trigger);
  AddTable(1);  // RocksDB looks for merges after each flush
  WaitUntil([&] { return Level0Tables() <= 1; });
  merges_->facts.now += std::chrono::minutes(10);
  EXPECT_EQ(Step().settings.level0_trigger, store::kTierLevel0Trigger);
}

class LongCompactionTest : public TierMergerTest {
 protected:
  // Deletes nine keys in ten, and returns the rewrite's first merge without running it.
  store::MergeJob Compact() {
    merges_.emplace(engine_.get(), store::MergeOptions{.mebibyte = 64 << 10});
    merges_->facts.compact_revision = 90'000;
    Step();
    for (int part = 0; part < 9; ++part) {
      for (int key = part; key < kKeys; key += 10) {
        expected_.erase(std::to_string(key));
        EXPECT_TRUE(engine_->db()->Delete(NoWal(), engine_->kv().get(), std::to_string(key)).ok());
      }
      EXPECT_TRUE(engine_->FlushKv().ok());
      EXPECT_EQ(engine_->IntProperty(engine_->kv().get(), "rocksdb.compaction-pending"), 0);
      merges_->facts.compacted_to += 10'000;
      Step();
    }
    EXPECT_EQ(Level0Tables(), 9) << "RocksDB has merged the markers by itself";
    return merges_->Plan().jobs.at(0);
  }

  void ExpectAllIsFreed() {
    EXPECT_EQ(store::MeasureState(engine_.get()).entries, kKeys / 10);
    EXPECT_EQ(Step(/*free_bytes=*/1 << 30).settings.level_base_bytes, 512 << 10);
  }
};

TEST_F(LongCompactionTest, OneMergeDropsAllItsMarkers) {
  const store::MergeJob job = Compact();
  EXPECT_EQ(job.tables.size(), Tables().file_count);
  merges_->results.emplace_back(job.lane, merges_->executor.Run(job, &canceled_));
  EXPECT_TRUE(Step().has_rewritten);
  ExpectAllIsFreed();
}

TEST_F(LongCompactionTest, PiecesTakeOverIfThatMergeLacksRoom) {
  store::MergeJob job = Compact();
  job.keep_free_bytes = UINT64_MAX;
  const store::MergeResult result = merges_->executor.Run(job, &canceled_);
  EXPECT_EQ(result.status().code(), Code::kResourceExhausted);
  merges_->results.emplace_back(job.lane, result);
  EXPECT_TRUE(merges_->Settle());
  ExpectAllIsFreed();
}

}  // namespace
}  // namespace raftkv::wal
