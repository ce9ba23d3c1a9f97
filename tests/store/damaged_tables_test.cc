// Every way to read the store is whole or fails, whichever block of whichever table is bad.
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include "common/coding.h"
#include "common/rng.h"
#include "store/files/wal_file_system.h"
#include "store/records/mvcc.h"
#include "store/snapshot/snapshot_check.h"
#include "store/snapshot/snapshot_source.h"
#include "store/store_harness.h"
#include "store/table_layout.h"

namespace raftkv::store {
namespace {

using ::testing::HasSubstr;

constexpr int kLastLevel = 6;
constexpr int kKeys = 300;

std::string KeyOf(int number) { return "key/" + std::to_string(10000 + number); }

etcdserverpb::LeaseGrantRequest GrantOf(int64_t id) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(id);
  grant.set_ttl(60);
  return grant;
}

// Fails the reads of one byte of one file, as a disk with a bad sector does.
class BadSectorFileSystem : public rocksdb::FileSystemWrapper {
 public:
  BadSectorFileSystem(std::string name, uint64_t offset)
      : FileSystemWrapper(DefaultEnv()->GetFileSystem()), name_(std::move(name)), offset_(offset) {}
  const char* Name() const override { return "BadSector"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(path, options, out, debug);
    if (status.ok() && path.ends_with(name_)) {
      *out = std::make_unique<File>(std::move(*out), offset_);
    }
    return status;
  }

 private:
  class File : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSRandomAccessFile> file, uint64_t bad)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), bad_(bad) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      if (offset <= bad_ && bad_ < offset + bytes) return rocksdb::IOStatus::IOError("bad sector");
      return FSRandomAccessFileOwnerWrapper::Read(offset, bytes, options, result, scratch, debug);
    }

   private:
    const uint64_t bad_;
  };

  const std::string name_;
  const uint64_t offset_;
};

void FlipBit(const std::string& path, uint64_t offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
  file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 1));
  ASSERT_TRUE(file.good());
}

StatusOr<std::string> WholeSnapshot(std::unique_ptr<Engine> engine) {
  RAFTKV_ASSIGN_OR_RETURN(const auto source, SnapshotSource::Open(std::move(engine), {}, 1));
  std::string all;
  for (std::string chunk;; all += chunk) {
    RAFTKV_ASSIGN_OR_RETURN(const bool more, source->Next(&chunk));
    if (!more) return all;
  }
}

using Answers = std::map<std::string, StatusOr<std::string>>;

Answers AskEverything(const KvStore& store) {
  Answers answers;
  const auto note = [&answers](const std::string& name, const auto& answer, const auto& text) {
    answers.emplace(name, answer.ok() ? StatusOr<std::string>(text(*answer))
                                      : StatusOr<std::string>(answer.status()));
  };
  const auto bytes = [](const auto& message) { return message.SerializeAsString(); };
  const std::string all = R"(key: "key/" range_end: "key0")";
  for (const std::string fields : {"", "count_only: true", "limit: 5", "revision: 150"}) {
    note("range " + fields, store.Range(Proto<etcdserverpb::RangeRequest>(all + fields)), bytes);
  }
  note("transaction",
       store.ReadOnlyTxn(Proto<etcdserverpb::TxnRequest>("success { request_range {" + all + "}}")),
       bytes);
  note("hash", store.HashAt(0, [] { return false; }), [](const KvStore::Hash& hash) {
    return std::to_string(hash.hash) + " " + std::to_string(hash.leases_hash) + " " +
           std::to_string(hash.leases_index.value());
  });
  HistoryRequest history;
  history.from = 1;
  history.entries_max = SIZE_MAX;
  history.bytes_max = SIZE_MAX;
  history.wanted = [](std::string_view) { return Wanted::kChange; };
  note("history", store.ReadHistory(history),
       [](const KvStore::History& read) { return std::to_string(read.changes->list.size()); });
  note("leases", store.Leases(std::nullopt, SIZE_MAX),
       [](const auto& leases) { return std::to_string(leases.size()); });
  note("keys of a lease", KeysOfLease(store, 1),
       [](const auto& keys) { return std::to_string(keys.size()); });
  return answers;
}

Answers AskEverything(const std::string& path, rocksdb::Env* env) {
  EngineOptions options;
  options.path = path;
  options.env = env;
  auto engine = Engine::OpenReadOnly(options);
  if (!engine.ok()) return {{"snapshot", engine.status()}};
  Answers answers;
  if (const auto store = KvStore::Open(engine->get()); store.ok()) answers = AskEverything(**store);
  answers.emplace("snapshot", WholeSnapshot(*std::move(engine)));
  return answers;
}

class DamagedTablesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Rng rng(1);
    for (int id = 1; id <= kKeys; ++id) {
      node_.Append(CommandType::kLeaseGrant, GrantOf(id));
      etcdserverpb::PutRequest put = PutOf(KeyOf(id), std::string(rng.Between(100, 900), 'v'));
      put.set_lease(1);
      node_.Append(CommandType::kPut, put, {"client " + std::to_string(id), 1}, 1000);
    }
    node_.ApplyPending();
    ASSERT_TRUE(node_.engine().FlushAll().ok());
    tables_ =
        MergeIntoSmallTables(node_.engine().db(), node_.engine().kv().get(), kLastLevel, 20'000);
    ASSERT_GE(tables_.size(), 8u);
    path_ = node_.engine().db()->GetName();
    node_.Close();
    intact_ = AskEverything(path_, nullptr);
    for (const auto& [name, answer] : intact_) ASSERT_TRUE(answer.ok()) << name << answer.status();
  }

  void ExpectWholeOrFailed(const Answers& answers, Code code) const {
    for (const auto& [name, answer] : answers) {
      if (answer.ok()) {
        EXPECT_TRUE(*answer == *intact_.at(name)) << name << " is not whole, and did not fail";
      } else {
        EXPECT_EQ(answer.status().code(), code) << name << ": " << answer.status();
      }
    }
    EXPECT_FALSE(answers.at("snapshot").ok()) << "a snapshot reads every block";
  }

  TestNode node_;
  std::string path_;
  std::vector<TableFile> tables_;
  Answers intact_;
};

TEST_F(DamagedTablesTest, AFlippedBitInTheFirstOrLastBlockOfAnyTable) {
  for (const TableFile& table : tables_) {
    for (const uint64_t offset : {uint64_t{10}, table.data_bytes - 10}) {
      SCOPED_TRACE(table.name + " at " + std::to_string(offset));
      FlipBit(path_ + "/" + table.name, offset);
      ExpectWholeOrFailed(AskEverything(path_, nullptr), Code::kCorruption);
      FlipBit(path_ + "/" + table.name, offset);
    }
  }
}

TEST_F(DamagedTablesTest, AnUnreadableFirstOrLastBlockOfAnyTable) {
  for (const TableFile& table : tables_) {
    for (const uint64_t offset : {uint64_t{10}, table.data_bytes - 10}) {
      SCOPED_TRACE(table.name + " at " + std::to_string(offset));
      const auto env =
          rocksdb::NewCompositeEnv(std::make_shared<BadSectorFileSystem>(table.name, offset));
      ExpectWholeOrFailed(AskEverything(path_, env.get()), Code::kIoError);
    }
  }
}

// The deletion markers of one key may lie in two tables. If only the first is cached, a read from
// the cache must not go on to the deleted versions in the level below.
TEST(CacheOnlyReadTest, ADeletedKeyStaysDeletedAtTheEndOfATable) {
  TestNode node;
  for (int version = 0; version < 10; ++version) {
    for (int i = 0; i < kKeys; ++i) node.Append(CommandType::kPut, PutOf(KeyOf(i), "value"));
  }
  node.ApplyPending();
  const auto merge_into = [&node](int level) {
    ASSERT_TRUE(node.engine().FlushKv().ok());
    ASSERT_GT(MergeIntoSmallTables(node.engine().db(), node.engine().kv().get(), level, 1).size(),
              4u);
  };
  merge_into(kLastLevel);
  node.RawContent();  // caches the old versions
  node.Delete("key/", "key0");
  node.Compact(HeaderRevision(node.Put("last", "")));
  node.CompactAll(1000);
  merge_into(kLastLevel - 1);

  int answered = 0;
  for (int i = 0; i < kKeys; ++i) {
    etcdserverpb::RangeRequest get;
    get.set_key(KeyOf(i));
    get.set_revision(node.store().revision());
    if (const auto answer = node.store().GetInMemory(get)) {
      ASSERT_TRUE(answer->ok()) << answer->status();
      EXPECT_EQ((*answer)->count(), 0) << get.key();
      ++answered;
    }
    ASSERT_TRUE(node.store().Range(get).ok());  // caches the blocks up to this key
  }
  EXPECT_GT(answered, kKeys / 2);
}

class RecordTallyTest : public ::testing::TestWithParam<char> {};

// Whatever made a record disappear, no snapshot is made without it.
TEST_P(RecordTallyTest, ASnapshotWithoutARecordIsRefused) {
  TestNode node;
  node.Apply(CommandType::kLeaseGrant, GrantOf(1));
  node.Apply(CommandType::kPut, PutOf("a", "1"), {"client", 1}, 1000);
  node.Put("b", "2");
  const std::map<std::string, std::string> records = node.RawContent();
  node.WriteRaw(records.lower_bound(std::string(1, GetParam()))->first, std::nullopt);
  const TempDir copy;
  const auto snapshot = WholeSnapshot(CheckpointOf(&node, copy.path() + "/db"));
  EXPECT_EQ(snapshot.status().code(), Code::kCorruption);
  EXPECT_THAT(snapshot.status().message(), HasSubstr("records are missing"));
}

INSTANTIATE_TEST_SUITE_P(Kinds, RecordTallyTest,
                         ::testing::Values(kDataKind, kLeaseKind, kRevisionKind, kSessionKind,
                                           kSessionTimeKind),
                         [](const auto& kind) { return std::string(1, kind.param); });

// Earlier versions could write such a backup from a damaged table: its checksums are all right.
TEST(SnapshotCheckTest, ABackupThatEndsEarlyIsRefused) {
  TestNode node;
  node.Put("a", "1");
  const std::vector<std::string> whole = ChunksOf(&node, 1);
  std::string body;
  AppendLengthPrefixed(&body, AppliedKey());
  AppendLengthPrefixed(&body, node.LogicalContent().at(AppliedKey()));
  const std::string records = EncodeChunk(1, 1, ChunkKind::kRecords, body);
  Sha256 digest;
  digest.Update(whole.at(0));
  digest.Update(records);
  const std::string trailer =
      EncodeChunk(1, 2, ChunkKind::kTrailer, EncodeSnapshotTrailer({2, 1, digest.Digest()}));
  SnapshotCheck check(1);
  for (const std::string& chunk : {whole.at(0), records, trailer}) {
    ASSERT_TRUE(check.Add(chunk, nullptr).ok());
  }
  EXPECT_THAT(check.Finish().message(), HasSubstr("records are missing"));
}

}  // namespace
}  // namespace raftkv::store
