// Large values lie in blob files: damage there is found, and their room is freed.
#include "store/files/blob_file.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "common/rng.h"
#include "server/eventually.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/open_database.h"
#include "wal/merge_driver.h"
#include "wal/wal_testing.h"

namespace raftkv::wal {
namespace {

namespace fs = std::filesystem;

// Bytes that do not compress.
std::string LargeValue(uint64_t seed, size_t bytes = store::kLargeValueBytes) {
  Rng rng(seed);
  std::string value(bytes, '\0');
  for (char& byte : value) byte = static_cast<char>(rng.Below(256));
  return value;
}

class BlobFileTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(BootstrapNode(path_).ok());
    Open();
  }

  void Open() {
    engine_.reset();
    auto engine = ScanAndOpen(path_);
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = std::move(*engine);
  }

  void Put(const std::string& key, const std::string& value) {
    ASSERT_TRUE(engine_->db()->Put(NoWal(), engine_->kv().get(), key, value).ok());
  }
  void Delete(const std::string& key) {
    ASSERT_TRUE(engine_->db()->Delete(NoWal(), engine_->kv().get(), key).ok());
  }
  static std::string Get(store::Engine* engine, const std::string& key) {
    std::string value;
    const auto status = engine->db()->Get({}, engine->kv().get(), key, &value);
    return status.ok() ? value : status.ToString();
  }
  std::string Get(const std::string& key) { return Get(engine_.get(), key); }

  std::vector<std::string> BlobFiles() const {
    std::vector<std::string> files;
    for (const auto& file : fs::directory_iterator(path_)) {
      if (store::BlobFileNumber(file.path().filename().string()) != 0) files.push_back(file.path());
    }
    return files;
  }
  // Waits for unused files to go, because RocksDB can delete them after a merge has returned.
  uint64_t BlobBytes() const {
    EXPECT_TRUE(server::Eventually([this] {
      return BlobFiles().size() ==
             engine_->IntProperty(engine_->kv().get(), "rocksdb.num-blob-files");
    }));
    uint64_t bytes = 0;
    for (const std::string& path : BlobFiles()) {
      std::error_code gone;  // An automatic merge may have ended since.
      if (const uint64_t size = fs::file_size(path, gone); !gone) bytes += size;
    }
    return bytes;
  }

  TempDir dir_{TempDir::kMemory};
  const std::string path_ = dir_.Sub("db");
  std::unique_ptr<store::Engine> engine_;
};

TEST_F(BlobFileTest, OnlyLargeValuesLieInOne) {
  Put("small", LargeValue(1, store::kLargeValueBytes - 1));
  ASSERT_TRUE(engine_->FlushKv().ok());
  EXPECT_TRUE(BlobFiles().empty());
  Put("large", LargeValue(2));
  ASSERT_TRUE(engine_->FlushKv().ok());
  ASSERT_EQ(BlobFiles().size(), 1u);
  const store::BlobFileScan scan = store::ScanBlobFile(BlobFiles()[0]);
  EXPECT_TRUE(scan.status.ok()) << scan.status;
  EXPECT_EQ(scan.values, 1u);
  EXPECT_EQ(scan.damaged, 0u);
  EXPECT_EQ(Get("large"), LargeValue(2));
  EXPECT_GT(engine_->DiskBytes(), 2 * store::kLargeValueBytes);
}

// Wherever a bit flips, a read returns the value or an error, and the scan finds what reads do.
TEST_F(BlobFileTest, NoFlippedBitBecomesAValue) {
  const std::string value = LargeValue(3);
  Put("key", value);
  ASSERT_TRUE(engine_->FlushKv().ok());
  engine_.reset();
  const std::string file = BlobFiles().at(0);
  const std::string intact = ReadFileBytes(file);
  const size_t record = store::kBlobHeaderBytes + store::kBlobRecordHeaderBytes + 3;
  size_t harmless = 0;
  for (size_t at = 0; at < intact.size(); ++at) {
    // Of the value itself, a part: all of it has the same checksum.
    const bool is_value = at >= record && at < intact.size() - store::kBlobFooterBytes;
    if (is_value && at % 256 != 0) continue;
    for (int bit = 0; bit < 8; ++bit) {
      std::string bytes = intact;
      bytes[at] = static_cast<char>(bytes[at] ^ (1 << bit));
      WriteFileBytes(file, bytes);
      const auto engine = store::Engine::OpenReadOnly(TestOptions(path_));
      ASSERT_TRUE(engine.ok()) << engine.status();
      std::string read;
      const rocksdb::Status status = (*engine)->db()->Get({}, (*engine)->kv().get(), "key", &read);
      const store::BlobFileScan scan = store::ScanBlobFile(file);
      const uint32_t family = (*engine)->kv()->GetID();
      const bool is_found = !scan.status.ok() || scan.damaged > 0 || scan.family_id != family;
      ASSERT_EQ(is_found, !status.ok()) << "byte " << at << " bit " << bit << status.ToString();
      if (!status.ok()) continue;
      ASSERT_EQ(read, value) << "byte " << at << " bit " << bit;
      ++harmless;
    }
  }
  EXPECT_EQ(harmless, 7u) << "flags that mean nothing";
}

TEST_F(BlobFileTest, ANodeThatLacksOneDoesNotStart) {
  Put("key", LargeValue(4));
  ASSERT_TRUE(engine_->FlushKv().ok());
  engine_.reset();
  const std::string file = BlobFiles().at(0);
  const std::string intact = ReadFileBytes(file);
  const auto refused = [&] {
    const auto engine = store::Engine::Open(TestOptions(path_));
    return !engine.ok() && engine.status().code() == Code::kCorruption &&
           engine.status().message().find(fs::path(file).filename()) != std::string::npos;
  };
  fs::resize_file(file, intact.size() - 1);
  EXPECT_TRUE(refused());
  fs::remove(file);
  EXPECT_TRUE(refused());
  EXPECT_TRUE(refused()) << "on every try";
  WriteFileBytes(file, intact);
  Open();
  EXPECT_EQ(Get("key"), LargeValue(4));
}

// Each round replaces all values but one, which would keep its whole file.
TEST_F(BlobFileTest, CollectionFreesWhatIsNotInUse) {
  constexpr uint64_t kRounds = 40;
  constexpr uint64_t kValues = 20;
  constexpr uint64_t kGrowthMin = 300'000;
  MergeDriver merges(engine_.get(), {.mebibyte = kGrowthMin / 128});
  const auto key = [](uint64_t round, uint64_t i) {
    return "d" + std::to_string(i) + "/" + std::to_string(1000 + round);
  };
  int collections = 0;
  uint64_t most = 0;
  for (uint64_t round = 0; round < kRounds; ++round) {
    for (uint64_t i = 0; i < kValues; ++i) {
      Put(key(round, i), LargeValue(round * kValues + i));
      if (round > 0 && i > 0) Delete(key(round - 1, i));
    }
    ASSERT_TRUE(engine_->FlushKv().ok());
    if (merges.Settle()) ++collections;
    merges.facts.now += std::chrono::hours(1);
    most = std::max(most, BlobBytes());
  }
  EXPECT_GT(collections, 1);
  const uint64_t live = (kRounds + kValues) * store::kLargeValueBytes;
  EXPECT_LT(most, 2 * live + 2 * kGrowthMin) << "of " << kRounds * kValues << " values written";
  for (uint64_t round = 0; round < kRounds; ++round) {
    EXPECT_EQ(Get(key(round, 0)), LargeValue(round * kValues));
  }
  EXPECT_EQ(Get(key(kRounds - 1, 7)), LargeValue((kRounds - 1) * kValues + 7));
}

TEST_F(BlobFileTest, MovingAllLeavesOnlyWhatIsInUse) {
  for (int i = 0; i < 10; ++i) Put(std::to_string(i), LargeValue(i));
  ASSERT_TRUE(engine_->FlushKv().ok());
  MergeDriver merges(engine_.get());
  const std::string file = BlobFiles().at(0);
  ASSERT_TRUE(merges.Defragment().ok());
  EXPECT_TRUE(fs::exists(file)) << "nothing would be freed";
  for (int i = 0; i < 3; ++i) Delete(std::to_string(i));
  ASSERT_TRUE(engine_->FlushKv().ok());
  ASSERT_TRUE(engine_->db()->CompactRange({}, engine_->kv().get(), nullptr, nullptr).ok());
  merges.free_bytes = 5 * store::kLargeValueBytes;
  EXPECT_EQ(merges.Defragment().code(), Code::kResourceExhausted);
  merges.free_bytes = 0;
  EXPECT_GT(BlobBytes(), 10 * store::kLargeValueBytes) << "moving would fill the disk";
  ASSERT_TRUE(merges.Defragment().ok());
  EXPECT_LT(BlobBytes(), 8 * store::kLargeValueBytes);
  EXPECT_EQ(Get("9"), LargeValue(9));
}

TEST_F(BlobFileTest, GarbageAboveTheLimitIsCollectedFromTheOldestFiles) {
  // Four files, with 40%, 40%, 30% and 20% of garbage.
  const int deleted[] = {4, 4, 3, 2};
  for (int file = 0; file < 4; ++file) {
    for (int i = 0; i < 10; ++i) Put(std::to_string(4 * i + file), LargeValue(4 * i + file));
    ASSERT_TRUE(engine_->FlushKv().ok());
  }
  for (int file = 0; file < 4; ++file) {
    for (int i = 0; i < deleted[file]; ++i) Delete(std::to_string(4 * i + file));
  }
  ASSERT_TRUE(engine_->FlushKv().ok());
  ASSERT_TRUE(engine_->db()->CompactRange({}, engine_->kv().get(), nullptr, nullptr).ok());
  const auto values_on_disk = [this] { return BlobBytes() / (store::kLargeValueBytes + 35); };
  EXPECT_EQ(values_on_disk(), 40u);
  EXPECT_TRUE(MergeDriver(engine_.get(), {.mebibyte = 10'000}).Settle());
  EXPECT_EQ(values_on_disk(), 32u) << "the two oldest files are enough";
  EXPECT_EQ(Get("36"), LargeValue(36));
}

TEST_F(BlobFileTest, ADeletedFileIsClosedSoThatItsSpaceIsFree) {
  // The small values make the tables overlap. Otherwise RocksDB would not merge them.
  Put("a", "small");
  Put("z", "small");
  Put("key", LargeValue(1));
  ASSERT_TRUE(engine_->FlushKv().ok());
  const std::string file = BlobFiles().at(0);
  EXPECT_EQ(Get("key"), LargeValue(1));
  Delete("key");
  ASSERT_TRUE(engine_->FlushKv().ok());
  ASSERT_TRUE(engine_->db()->CompactRange({}, engine_->kv().get(), nullptr, nullptr).ok());
  // The file is deleted in the background, once this thread has let go of the old tables.
  ASSERT_TRUE(engine_->DeleteUnusedFiles().ok());
  ASSERT_TRUE(server::Eventually([&] { return !fs::exists(file); }));
  for (const auto& descriptor : fs::directory_iterator("/proc/self/fd")) {
    std::error_code error;
    EXPECT_FALSE(fs::read_symlink(descriptor, error).native().starts_with(file));
  }
}

TEST_F(BlobFileTest, AStateThatWasReplacedTakesItsFilesAlong) {
  Put("who", LargeValue(5));
  ASSERT_TRUE(engine_->FlushKv().ok());
  const std::string former = BlobFiles().at(0);
  const auto id = engine_->StageKv({MakeKvTable(dir_.Sub("table"), {{"who", LargeValue(6)}})});
  ASSERT_TRUE(id.ok()) << id.status();
  const auto [key, record] = store::Engine::KvFamilyRecord(*id);
  rocksdb::WriteOptions write;
  write.sync = true;
  ASSERT_TRUE(engine_->db()->Put(write, engine_->raft_meta(), key, record).ok());
  ASSERT_TRUE(engine_->AdoptStagedKv(*id).ok());
  Open();  // at the latest then
  EXPECT_FALSE(fs::exists(former));
  EXPECT_EQ(Get("who"), LargeValue(6));
  // A table that was staged holds its large values itself until it is compacted.
  EXPECT_TRUE(BlobFiles().empty());
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE(engine_->db()->CompactRange(all, engine_->kv().get(), nullptr, nullptr).ok());
  EXPECT_EQ(BlobFiles().size(), 1u);
  EXPECT_EQ(Get("who"), LargeValue(6));
}

TEST_F(BlobFileTest, ACheckpointHasThem) {
  Put("key", LargeValue(7));
  ASSERT_TRUE(engine_->MakeCheckpoint(dir_.Sub("copy")).ok());
  Delete("key");
  const auto copy = store::Engine::OpenReadOnly(TestOptions(dir_.Sub("copy")));
  ASSERT_TRUE(copy.ok()) << copy.status();
  EXPECT_EQ(Get(copy->get(), "key"), LargeValue(7));
}

// Versions of raftkv before these files: the same, without the options. RocksDB reads the files
// whatever the options say, and goes on without them.
TEST_F(BlobFileTest, OlderVersionsReadThemAndGoOn) {
  Put("key", LargeValue(8));
  ASSERT_TRUE(engine_->FlushAll().ok());
  engine_.reset();
  const auto options = TestOptions(path_);
  auto families = store::ColumnFamilies(options, {store::kKvFamily});
  families[3].options.enable_blob_files = false;
  families[3].options.blob_cache = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(rocksdb::DB::Open(store::DatabaseOptions(options), path_, families, &handles,
                                store::OpenInto(&db))
                  .ok());
  std::string value;
  ASSERT_TRUE(db->Get({}, handles[3], "key", &value).ok());
  EXPECT_EQ(value, LargeValue(8));
  ASSERT_TRUE(db->Put({}, handles[3], "new", LargeValue(9)).ok());
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE(db->CompactRange(all, handles[3], nullptr, nullptr).ok());
  for (auto* handle : handles) ASSERT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
  ASSERT_TRUE(db->Close().ok());
  Open();
  EXPECT_EQ(Get("key"), LargeValue(8));
  EXPECT_EQ(Get("new"), LargeValue(9));
}

}  // namespace
}  // namespace raftkv::wal
