// A store of format 1 is migrated to format 2 without any change to what it holds.
#include "store/format_migration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <map>
#include <memory>
#include <stop_token>
#include <string>

#include "common/rng.h"
#include "store/files/wal_file_system.h"
#include "store/records/value_record.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

// Can claim to be full, and stop a migration after some steps: new files, and looks at the free space.
class MigrationDisk : public rocksdb::FileSystemWrapper {
 public:
  MigrationDisk() : FileSystemWrapper(DefaultEnv()->GetFileSystem()) {}
  const char* Name() const override { return "MigrationDisk"; }

  rocksdb::IOStatus GetFreeSpace(const std::string& /*path*/, const rocksdb::IOOptions& /*options*/,
                                 uint64_t* free, rocksdb::IODebugContext* /*debug*/) override {
    Step();
    *free = --looks_until_full > 0 ? uint64_t{1} << 40 : 1 << 20;
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    Step();
    return FileSystemWrapper::NewWritableFile(path, options, file, debug);
  }

  std::stop_token StopAfter(uint64_t steps) {
    stop_ = {};
    steps_left_ = static_cast<int64_t>(steps);
    return stop_.get_token();
  }

  std::atomic<int64_t> looks_until_full{INT64_MAX};

 private:
  void Step() {
    if (--steps_left_ == 0) stop_.request_stop();
  }

  std::stop_source stop_;
  std::atomic<int64_t> steps_left_{0};
};

using Records = std::map<std::string, std::string>;

class FormatMigrationTest : public testing::Test {
 protected:
  static EngineOptions OnSmallDisk(EngineOptions options) {
    static const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(disk());
    options.env = env.get();
    options.kv_memtable_bytes = 64 << 10;
    options.has_merge_planner = true;
    options.has_log_writer = true;
    return options;
  }
  static const std::shared_ptr<MigrationDisk>& disk() {
    static const auto the_disk = std::make_shared<MigrationDisk>();
    return the_disk;
  }

  void TearDown() override {
    disk()->looks_until_full = INT64_MAX;
    (void)disk()->StopAfter(0);
  }

  // Writes many versions of small, large and very large values, and then gives the store format 1.
  void FillInFormat1(uint64_t seed = 1) {
    Rng rng(seed);
    for (int i = 0; i < 400; ++i) {
      const std::string key = "k" + std::to_string(rng.Between(0, 99));
      std::string value(rng.Percent(50) ? rng.Between(500, 520) : rng.Between(0, 12'000), '\0');
      for (char& byte : value) byte = static_cast<char>(rng.Next());
      if (rng.Percent(10)) {
        node_.Append(CommandType::kDeleteRange, DeleteOf(key));
      } else {
        node_.Append(CommandType::kPut, PutOf(key, value));
      }
    }
    etcdserverpb::AlarmRequest alarm;  // its record lies behind the values
    alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    alarm.set_alarm(etcdserverpb::NOSPACE);
    node_.Append(CommandType::kAlarm, alarm);
    node_.ApplyPending();
    in_format_2_ = node_.RawContent();
    whole_ = node_.LogicalContent();
    for (const auto& [key, record] : in_format_2_) {
      if (key.front() != kValueKind) continue;
      node_.WriteRaw(DataKeyOf(key), record);
      node_.WriteRaw(key, std::nullopt);
    }
    node_.WriteRaw(AppliedKey(), whole_.at(AppliedKey()));
    node_.Restart();
    ASSERT_TRUE(node_.engine().db()->CompactRange({}, node_.engine().kv().get(), {}, {}).ok());
    ASSERT_EQ(layout(), ValueLayout::kInline);
  }

  // Ends with a crash, which loses all that was not flushed.
  Status Migrate(const std::stop_token& stop = {}) {
    Status migrated = MigrateToFormat2(&node_.engine(), node_.store().applied(), stop);
    node_.Crash();
    return migrated;
  }

  ValueLayout layout() { return node_.store().applied().layout; }
  uint32_t Hash() { return node_.store().HashAt(0, {})->hash; }

  TestNode node_{OnSmallDisk};
  Records in_format_2_;
  Records whole_;
};

TEST_F(FormatMigrationTest, GivesTheRecordsThatThisVersionWrites) {
  FillInFormat1();
  const uint32_t hash = Hash();
  const std::string snapshot = ChunksOf(&node_, 7).at(1);
  ASSERT_EQ(Migrate(), Status::Ok());
  EXPECT_TRUE(node_.RawContent() == in_format_2_);
  EXPECT_EQ(Hash(), hash);
  EXPECT_TRUE(ChunksOf(&node_, 7).at(1) == snapshot);
}

TEST_F(FormatMigrationTest, FreesTheOldCopies) {
  FillInFormat1();
  const uint64_t before = node_.engine().DiskBytes();
  ASSERT_EQ(Migrate(), Status::Ok());
  EXPECT_LT(node_.engine().DiskBytes(), before + before / 5);
}

TEST_F(FormatMigrationTest, AStoreOfSmallValuesNeedsNoRoom) {
  node_.Put("k", std::string(kApartValueBytes - 1, 'v'));
  const Records before = node_.RawContent();
  node_.WriteRaw(AppliedKey(), node_.LogicalContent().at(AppliedKey()));
  node_.Restart();
  ASSERT_EQ(layout(), ValueLayout::kInline);
  disk()->looks_until_full = 0;
  ASSERT_EQ(Migrate(), Status::Ok());
  EXPECT_EQ(node_.RawContent(), before);
}

TEST_F(FormatMigrationTest, AFullDiskIsRefusedAndNothingIsLost) {
  FillInFormat1();
  for (const int64_t looks : {0, 40}) {
    disk()->looks_until_full = looks;
    const Status refused = Migrate();
    EXPECT_EQ(refused.code(), Code::kResourceExhausted);
    EXPECT_THAT(refused.message(), testing::HasSubstr("only 1 MiB free"));
    EXPECT_EQ(layout(), looks == 0 ? ValueLayout::kInline : ValueLayout::kMixed);
    EXPECT_TRUE(node_.LogicalContent() == whole_);
  }
  disk()->looks_until_full = INT64_MAX;
  ASSERT_EQ(Migrate(), Status::Ok());
  EXPECT_TRUE(node_.RawContent() == in_format_2_);
}

TEST_F(FormatMigrationTest, DamageEndsItAndLosesNothingElse) {
  FillInFormat1();
  const std::string damaged = DataKeyOf(in_format_2_.lower_bound("vk5")->first);
  node_.Damage(damaged);
  node_.Restart();
  ASSERT_EQ(Migrate().code(), Code::kCorruption);
  EXPECT_EQ(layout(), ValueLayout::kMixed) << "the next start tries again";
  Records left = node_.LogicalContent();
  left[damaged] = whole_.at(damaged);
  EXPECT_TRUE(left == whole_);
}

// raftkv-dump does this to a copy of an old directory, and so does a node whose migration has met damage.
TEST_F(FormatMigrationTest, AStoreThatIsNotMigratedTakesWritesAndCompactions) {
  FillInFormat1();
  for (const char letter : {'a', 'b'}) node_.Put("k1", std::string(kApartValueBytes, letter));
  EXPECT_EQ(layout(), ValueLayout::kMixed);
  node_.Compact(node_.store().revision());
  node_.CompactAll(100);
  EXPECT_EQ(node_.CountKind(kValueKind), 1u);
  EXPECT_EQ(node_.Get("k1")->kvs(0).value(), std::string(kApartValueBytes, 'b'));
  EXPECT_EQ(node_.GetRange("k", "l")->kvs_size(), node_.CountKind(kDataKind));
}

class CrashedMigrationTest : public FormatMigrationTest,
                             public testing::WithParamInterface<uint64_t> {};

TEST_P(CrashedMigrationTest, LeavesAWholeStoreAndGoesOn) {
  FillInFormat1(GetParam());
  const uint32_t hash = Hash();
  Rng rng(GetParam());
  int crashes_halfway = 0;
  for (uint64_t round = 1; layout() != ValueLayout::kApart; ++round) {
    const Status migrated = Migrate(disk()->StopAfter(rng.Between(1, 10 * round)));
    ASSERT_TRUE(migrated.ok() || migrated.code() == Code::kCancelled) << migrated.ToString();
    ASSERT_EQ(layout() == ValueLayout::kInline, node_.CountKind(kValueKind) == 0);
    ASSERT_TRUE(node_.LogicalContent() == whole_) << "in round " << round;
    ASSERT_EQ(Hash(), hash);
    crashes_halfway += layout() == ValueLayout::kMixed ? 1 : 0;
  }
  EXPECT_GE(crashes_halfway, 3);
  EXPECT_TRUE(node_.RawContent() == in_format_2_);
}

INSTANTIATE_TEST_SUITE_P(Seed, CrashedMigrationTest, testing::Range<uint64_t>(1, 5),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace raftkv::store
