// Writes and reads bbolt files, and the state in them.
#include "etcd/database.h"

#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <fstream>
#include <iterator>
#include <map>

#include "common/rng.h"
#include "common/source_path.h"
#include "etcd/bolt_writer.h"
#include "etcd/export.h"
#include "etcd/import.h"
#include "etcd/record_sorter.h"
#include "store/rights_changes.h"
#include "store/store_harness.h"

namespace raftkv::etcd {
namespace {

using store::CommandType;
using Records = std::map<std::string, std::string>;

void Save(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary | std::ios::trunc) << bytes;
}

store::WritePiece AppendTo(std::string* bytes) {
  return [bytes](std::string_view piece) {
    bytes->append(piece);
    return Status::Ok();
  };
}

Records RandomRecords(Rng* rng, size_t count) {
  Records records;
  const uint64_t key_bytes = 1 + rng->Below(1500);
  const uint64_t value_bytes = 1 + rng->Below(6000);
  while (records.size() < count) {
    records[std::to_string(rng->Below(1 << 30)) + std::string(rng->Below(key_bytes), 'k')] =
        std::string(rng->Below(value_bytes), 'v');
  }
  return records;
}

TEST(BoltFile, TreesOfAnyDepthAreReadAsTheyWereWritten) {
  const store::TempDir dir;
  Rng rng(1);
  std::map<std::string, Records> buckets;
  std::string pages;
  BoltWriter writer(AppendTo(&pages));
  for (const size_t count : {0, 1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 2000}) {
    const std::string name = std::to_string(10000 + count);
    buckets[name] = RandomRecords(&rng, count);
    for (const auto& [key, value] : buckets[name]) ASSERT_TRUE(writer.Add(key, value).ok());
    ASSERT_TRUE(writer.EndBucket(name).ok());
  }
  const BoltWriter::Layout layout = *writer.Finish();
  Save(dir.path() + "/db", BoltWriter::MetaPages(layout) + pages);
  const auto file = *InputFile::Open(dir.path() + "/db");
  const BoltReader reader = *BoltReader::Open(file.get());
  for (const auto& [name, written] : buckets) {
    Records read;
    const auto add = [&read](const BoltReader::Record& record) {
      read.emplace(record.key, record.value);
      return Status::Ok();
    };
    EXPECT_EQ(reader.ForEach(name, add), Status::Ok());
    EXPECT_TRUE(read == written) << name;
  }
}

TEST(RecordSorter, SortsMoreThanItHoldsInMemory) {
  const store::TempDir dir;
  Rng rng(2);
  const Records records = RandomRecords(&rng, 300);
  RecordSorter sorter(dir.path() + "/sort", /*memory_bytes=*/20'000);
  for (auto it = records.rbegin(); it != records.rend(); ++it) {
    ASSERT_TRUE(sorter.Add(it->first, it->second).ok());
  }
  std::vector<std::pair<const std::string, std::string>> sorted;
  const auto add = [&sorted](std::string_view key, std::string_view value) {
    sorted.emplace_back(key, value);
    return Status::Ok();
  };
  ASSERT_TRUE(sorter.ForEach(add).ok());
  EXPECT_TRUE(std::ranges::equal(sorted, records));

  for (const auto& [key, value] : records) ASSERT_TRUE(sorter.Add(key, value).ok());
  for (auto it = records.begin(); it != records.end(); ++it) {
    RecordSorter::Reader reader(&sorter, it->first);
    EXPECT_EQ(reader.Next().value()->value, it->second);
    const RecordSorter::Record* const next = reader.Next().value();
    EXPECT_EQ(next == nullptr ? "" : next->key,
              std::next(it) == records.end() ? "" : std::next(it)->first);
  }
}

TEST(RecordSorter, TellsKeysApartThatBeginAlike) {
  using namespace std::string_literals;
  const store::TempDir dir;
  const std::vector<std::string> keys = {"",         "a",         "a\0"s,      "a\0\0"s, "a\1",
                                         "abcdefgh", "abcdefgh1", "abcdefgh2", "a\xff",  "\xff"};
  for (const size_t memory_bytes : {100, 10'000}) {
    RecordSorter sorter(dir.path() + "/sort", memory_bytes);
    for (auto key = keys.rbegin(); key != keys.rend(); ++key)
      ASSERT_TRUE(sorter.Add(*key, "").ok());
    std::vector<std::string> sorted;
    const auto add = [&sorted](std::string_view key, std::string_view /*value*/) {
      sorted.emplace_back(key);
      return Status::Ok();
    };
    ASSERT_TRUE(sorter.ForEach(add).ok());
    EXPECT_EQ(sorted, keys);
  }
}

class ExportTest : public ::testing::Test {
 protected:
  void SetUp() override {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(60);
    for (const int64_t id : {-5, 5}) {
      grant.set_id(id);
      node_.Apply(CommandType::kLeaseGrant, grant);
      etcdserverpb::PutRequest put = store::PutOf("leased" + std::to_string(id), "v");
      put.set_lease(id);
      node_.Apply(CommandType::kPut, put, {"client" + std::to_string(id), 1});
    }
    node_.Apply(CommandType::kAuth, store::AddUser("u", "hash"));
    for (const size_t bytes : {0, 10, 5000}) node_.Put("k", std::string(bytes, 'v'));
    node_.Delete("k");
    node_.Put("k", "again");
  }

  StatusOr<std::string> Exported(const SortRoom& room = {}) {
    const auto checkpoint =
        store::CheckpointOf(&node_, dir_.path() + "/checkpoint" + std::to_string(++checkpoints_));
    std::string bytes;
    RAFTKV_RETURN_IF_ERROR(Export(checkpoint.get(), AppendTo(&bytes), nullptr, room));
    return bytes;
  }

  store::TempDir dir_;
  store::TestNode node_;
  int checkpoints_ = 0;
};

TEST_F(ExportTest, RaftkvGetsBackEveryRecord) {
  Save(dir_.path() + "/file", *Exported());
  Records read;
  store::SnapshotSink sink(dir_.path(), std::nullopt,
                           [&read](std::string_view key, std::string_view record, auto* /*other*/) {
                             return read.emplace(key, record).second;
                           });
  ASSERT_EQ(ReadOwnBackup(dir_.path() + "/file", &sink).status(), Status::Ok());
  EXPECT_TRUE(sink.Finish().ok());
  EXPECT_EQ(read, node_.LogicalContent());
}

TEST_F(ExportTest, SortingNeedsNoLookupsAndChangesNoByte) {
  for (size_t i = 0; i < 3000; ++i) {
    const std::string key = std::to_string(i % 70);
    node_.Append(CommandType::kPut, store::PutOf(key, std::string(i % 700, 'v')));
    if (i % 9 == 0) node_.Append(CommandType::kDeleteRange, store::DeleteOf(key));
  }
  node_.ApplyPending();
  const std::string in_memory = *Exported();
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  for (const int runs_max : {1000, 3, 0}) {
    int runs = 0;
    rocksdb::get_perf_context()->Reset();
    EXPECT_TRUE(*Exported({100'000, [&](uint64_t) { return ++runs <= runs_max; }}) == in_memory);
    const bool had_room = runs <= runs_max;
    EXPECT_EQ(had_room, runs_max == 1000);
    EXPECT_EQ(rocksdb::get_perf_context()->bloom_sst_hit_count < 30, had_room);
  }
}

TEST_F(ExportTest, AMissingVersionAndAMissingChangeDoNotCancelOut) {
  node_.WriteRaw(store::RevisionKey({4, 0}), std::nullopt);
  node_.WriteRaw(store::DataKey("k", {node_.store().revision(), 0}), std::nullopt);
  EXPECT_EQ(Exported().status().code(), Code::kCorruption);
}

TEST_F(ExportTest, AStateThatLacksARecordIsNotExported) {
  node_.WriteRaw(store::RevisionKey({4, 0}), std::nullopt);
  EXPECT_EQ(Exported().status().code(), Code::kCorruption);
}

// Without a digest, only the structure can tell. Whatever is hit, nothing may crash or hang.
TEST(DamagedDatabase, RandomDamageIsRefusedOrLeavesAWholeHistory) {
  const store::TempDir dir;
  std::ifstream in(SourcePath("tests/testdata/etcd/etcd-3.6.snapshot"), std::ios::binary);
  const std::string whole{std::istreambuf_iterator<char>(in), {}};
  ASSERT_FALSE(whole.empty());
  const std::string path = dir.path() + "/file";
  int refused = 0;
  for (uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Rng rng(seed);
    std::string bytes = whole;
    // Headers and elements are at the beginning of a page.
    const size_t at = rng.Below(whole.size() / 4096) * 4096 + rng.Below(seed % 2 == 0 ? 64 : 1500);
    bytes[at] = static_cast<char>(bytes[at] ^ (1 << rng.Below(8)));
    Save(path, bytes);
    Progress silent;
    EXPECT_EQ(OpenDatabase(path, DigestRule::kRequired, &silent).status().code(),
              Code::kCorruption);
    const auto database = OpenDatabase(path, DigestRule::kIgnored, &silent);
    const auto info = database.ok() ? Examine(**database, dir.path(), &silent) : database.status();
    refused += info.ok() ? 0 : 1;
    if (info.ok()) {
      EXPECT_EQ(info->header.applied.revision, 50);
    }
  }
  EXPECT_GT(refused, 20);
}

}  // namespace
}  // namespace raftkv::etcd
