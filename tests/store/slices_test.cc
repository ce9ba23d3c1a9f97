// Entries that are written in slices. store_model_test and the simulator slice random ones.
#include <filesystem>
#include <functional>
#include <map>
#include <string>

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_writer.h>

#include "common/rng.h"
#include "revisions.pb.h"
#include "store/engine/added_tables.h"
#include "store/files/table_file_system.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

const SliceLimits kTinySlices{.first_slice_bytes = 3 * kVersionBytes,
                              .slice_bytes = 2 * kVersionBytes,
                              .block_bytes = 100,
                              .table_bytes = 1000};

// Lets a test act whenever a slice's file is made, and fail one read of such a file.
class SliceFileSystem : public rocksdb::FileSystemWrapper {
 public:
  static inline std::function<void()> on_new_file;
  static inline int reads_until_failure = -1;
  static inline bool fails_silently = false;  // with no bytes, and no error

  static EngineOptions Use(EngineOptions options) {
    static const auto env =
        rocksdb::NewCompositeEnv(NewTableFileSystem(std::make_shared<SliceFileSystem>()));
    options.env = env.get();
    return options;
  }

  SliceFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "Slices"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    if (IsSlice(path) && on_new_file) on_new_file();
    return target()->NewWritableFile(path, options, out, debug);
  }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, out, debug);
    if (status.ok() && IsSlice(path)) *out = std::make_unique<File>(std::move(*out));
    return status;
  }
  static bool IsSlice(const std::filesystem::path& path) {
    return path.filename().string().starts_with(kSliceFilePrefix);
  }

 private:
  struct File : rocksdb::FSRandomAccessFileOwnerWrapper {
    using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;
    rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      if (reads_until_failure-- != 0)
        return target()->Read(offset, bytes, options, result, scratch, debug);
      *result = {scratch, 0};
      return fails_silently ? rocksdb::IOStatus::OK() : rocksdb::IOStatus::IOError("bad sector");
    }
  };
};

// Gives the same entries to a node with tiny slices, and to one that needs none.
class SlicesTest : public testing::Test {
 protected:
  static constexpr int64_t kLease = 7;

  SlicesTest() {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(60);
    Both(CommandType::kLeaseGrant, grant);
    SliceFileSystem::on_new_file = [this] { ++files_; };
  }
  ~SlicesTest() override { SliceFileSystem::on_new_file = nullptr; }

  void Both(CommandType type, const google::protobuf::MessageLite& request) {
    const auto answer = [&](TestNode* node) {
      const ApplyResult result = node->Apply(type, request);
      EXPECT_EQ(result.status, Status::Ok());
      const auto* const txn = std::get_if<etcdserverpb::TxnResponse>(&result.response);
      return txn != nullptr ? txn->SerializeAsString() : std::to_string(HeaderRevision(result));
    };
    EXPECT_EQ(answer(&sliced_), answer(&whole_));
  }
  void PutLeased(const std::string& key, const std::string& value, int64_t lease = kLease) {
    etcdserverpb::PutRequest put = PutOf(key, value);
    put.set_lease(lease);
    Both(CommandType::kPut, put);
  }
  static etcdserverpb::LeaseRevokeRequest Revocation() {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(kLease);
    return revoke;
  }
  static auto SeenByClients(TestNode* node) {
    const KvStore& store = node->store();
    return std::tuple(node->GetRange("a", "z")->SerializeAsString(), *KeysOfLease(store, kLease),
                      *store.FindLease(kLease), store.key_total(), store.key_writes().deletes);
  }
  static auto CountSliceFiles(const TestNode& node) {
    return std::ranges::count_if(std::filesystem::directory_iterator(node.directory() + "/db"),
                                 SliceFileSystem::IsSlice);
  }
  void ExpectSameState() {
    EXPECT_GT(files_, 3);
    EXPECT_EQ(CountSliceFiles(sliced_), 0);
    EXPECT_EQ(SeenByClients(&sliced_), SeenByClients(&whole_));
    sliced_.Crash();
    EXPECT_EQ(sliced_.RawContent(), whole_.RawContent());
  }

  TestNode sliced_{SliceFileSystem::Use, {}, {}, kTinySlices};
  TestNode whole_;
  int files_ = 0;
};

TEST_F(SlicesTest, NoReadFlushSnapshotOrCrashShowsAPart) {
  for (int i = 10; i < 40; ++i) PutLeased("key" + std::to_string(i), "value");
  const auto seen = SeenByClients(&sliced_);
  const auto stored = sliced_.RawContent();
  const auto snapshot = ChunksOf(&sliced_, 1);
  SliceFileSystem::on_new_file = [&] {
    ++files_;
    EXPECT_EQ(SeenByClients(&sliced_), seen);
    EXPECT_EQ(ChunksOf(&sliced_, 1), snapshot);  // this flushes
    TestNode crashed;
    crashed.Close();
    std::filesystem::remove_all(crashed.directory() + "/db");
    for (std::error_code error = std::make_error_code(std::errc::interrupted); error;) {
      // RocksDB may delete an unused file meanwhile.
      std::filesystem::copy(sliced_.directory() + "/db", crashed.directory() + "/db",
                            std::filesystem::copy_options::recursive |
                                std::filesystem::copy_options::overwrite_existing,
                            error);
      ASSERT_TRUE(!error || error == std::errc::no_such_file_or_directory) << error.message();
    }
    ASSERT_EQ(crashed.TryOpen(), Status::Ok());
    EXPECT_EQ(crashed.RawContent(), stored);
    EXPECT_EQ(CountSliceFiles(crashed), 0);
  };
  Both(CommandType::kLeaseRevoke, Revocation());
  ExpectSameState();
}

TEST_F(SlicesTest, ATransactionReadsItsOwnSlices) {
  const std::string stem(300, 'k');  // longer than what a run remembers of a key
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 90; ++i) {
    const std::string key = stem + std::to_string(i * 37 % 90);
    PutLeased(key, std::string(i * 20, 'v'));
    etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_ignore_value(true);
    put->set_ignore_lease(i % 2 == 0);
  }
  *txn.add_success()->mutable_request_delete_range() = DeleteOf(stem + "7", {"\0", 1});
  txn.mutable_success()->rbegin()->mutable_request_delete_range()->set_prev_kv(true);
  txn.add_success()->mutable_request_range()->set_key(stem + "53");
  for (const std::string fields : {"", "limit: 2", "sort_target: CREATE", "revision: 50"}) {
    *txn.add_success()->mutable_request_range() =
        Proto<etcdserverpb::RangeRequest>(R"(key: "a" range_end: "z" )" + fields);
  }
  Both(CommandType::kTxn, txn);
  ExpectSameState();
}

TEST_F(SlicesTest, ACopiedRevisionMayChangeKeysOftenAndInAnyOrder) {
  constexpr uint32_t kParts = 5;
  Rng rng(1);
  for (uint32_t part = 1; part <= kParts + 1; ++part) {
    raftkvpb::CopyRequest request;
    request.set_after(1);
    request.set_part(part <= kParts ? part : 0);
    request.set_parts_before(part <= kParts ? 0 : kParts);
    auto* const revision =
        part <= kParts ? request.mutable_part_changes() : request.add_revisions();
    revision->set_revision(2);
    for (int i = 0; i < 40; ++i) {
      raftkvpb::CopiedChange* const change = revision->add_changes();
      change->set_key("key" + std::to_string(rng.Below(50)));
      change->set_version(rng.Percent(70) ? 1 : 0);
      change->set_lease(rng.Percent(50) ? kLease : 0);
      change->set_value(std::string(rng.Below(700), 'v'));
    }
    Both(CommandType::kCopy, request);
  }
  ExpectSameState();
}

TEST_F(SlicesTest, ALargeLeaseLosesOnlyItsOwnKeysAlsoAmongManyOthers) {
  for (int i = 10'000; i < 16'000; ++i) {
    etcdserverpb::PutRequest put = PutOf("key" + std::to_string(i), "");
    if ((i < 10'200 && i % 2 == 0) || i >= 15'000) put.set_lease(kLease);
    whole_.Append(CommandType::kPut, put);
  }
  whole_.ApplyPending();
  whole_.Apply(CommandType::kLeaseRevoke, Revocation());
  EXPECT_EQ(whole_.GetRange("a", "z")->count(), 4900);
  whole_.Put("later", "");
  whole_.Compact(whole_.store().revision());
  whole_.CompactAll(1000);
  EXPECT_EQ(whole_.CountKind(kDataKind), 4901U);
}

void ExpectNoTableAddedAsEmpty(Engine& engine, bool fails_silently) {
  SliceFileSystem::fails_silently = fails_silently;
  for (int read = 0;; ++read) {
    const std::string path = engine.SlicePath(read);
    const std::string key = "z" + std::to_string(read);
    rocksdb::SstFileWriter table({}, AddedTableOptions(engine.db()->GetEnv(), 1));
    ASSERT_TRUE(table.Open(path).ok() && table.Put(key, "value").ok() && table.Finish().ok());
    SliceFileSystem::reads_until_failure = read;
    const bool is_added = engine.AddKvTables({path}).ok();
    std::string value;
    EXPECT_EQ(engine.db()->Get({}, engine.kv().get(), key, &value).ok(), is_added) << read;
    if (std::exchange(SliceFileSystem::reads_until_failure, -1) < 0) continue;
    EXPECT_TRUE(is_added);
    break;
  }
}

TEST_F(SlicesTest, ATableThatCannotBeReadIsNotAddedAsAnEmptyOne) {
  ExpectNoTableAddedAsEmpty(sliced_.engine(), /*fails_silently=*/false);
}

TEST_F(SlicesTest, AShortReadDoesNotAddATableAsAnEmptyOne) {
  ExpectNoTableAddedAsEmpty(sliced_.engine(), /*fails_silently=*/true);
}

}  // namespace
}  // namespace raftkv::store
