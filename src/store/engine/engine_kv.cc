// The applied state's column family: which one it is, and putting another in its place.
#include <charconv>
#include <chrono>
#include <filesystem>
#include <set>
#include <thread>
#include <utility>

#include <rocksdb/metadata.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/utilities/checkpoint.h>
#if __has_include(<rocksdb/advanced_cache.h>)  // Since version 8, it defines the class Cache.
#include <rocksdb/advanced_cache.h>
#endif

#include "common/check.h"
#include "common/errors/remedies.h"
#include "common/log.h"
#include "common/progress/work_meter.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/engine/identity_codec.h"
#include "store/engine/write_room.h"
#include "store/files/table_file_system.h"

namespace raftkv::store {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kStagedPrefix = "kv.";

// The first and the last key of each of some tables.
using TableBounds = std::multiset<std::pair<std::string, std::string>>;

StatusOr<TableBounds> BoundsOf(const std::vector<std::string>& tables,
                               const rocksdb::Options& options) {
  rocksdb::ReadOptions read;
  read.total_order_seek = true;
  TableBounds bounds;
  for (const std::string& path : tables) {
    const std::string what = "reading the table " + path;
    rocksdb::SstFileReader reader(options);
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(reader.Open(path), what));
    const std::unique_ptr<rocksdb::Iterator> it(reader.NewIterator(read));
    it->SeekToFirst();
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), what));
    if (!it->Valid()) return Status(Code::kCorruption, path + " is a table without keys");
    std::string first = it->key().ToString();
    it->SeekToLast();
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), what));
    if (!it->Valid()) return Status(Code::kCorruption, path + " is a table without keys");
    bounds.emplace(std::move(first), it->key().ToString());
  }
  return bounds;
}

TableBounds BoundsIn(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family) {
  rocksdb::ColumnFamilyMetaData metadata;
  db->GetColumnFamilyMetaData(family, &metadata);
  TableBounds bounds;
  for (const rocksdb::LevelMetaData& level : metadata.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      bounds.emplace(table.smallestkey, table.largestkey);
    }
  }
  return bounds;
}

// Undoes one call of DisableFileDeletions. Before version 9, RocksDB undid all by default.
rocksdb::Status ResumeFileDeletions(rocksdb::DB& db) {
#if ROCKSDB_MAJOR >= 9
  return db.EnableFileDeletions();
#else
  return db.EnableFileDeletions(/*force=*/false);
#endif
}

// After an error in the background, RocksDB refuses all changes, and the log's next write ends the
// process. But a member that waits for a snapshot writes no log, and would never be restarted.
void AbortIfStopped(rocksdb::DB& db) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  rocksdb::WriteBatch empty;
  const rocksdb::Status status = db.Write(options, &empty);
  RAFTKV_CHECK(status.ok(), "can't install a snapshot, because the database has stopped writing: " +
                                status.ToString());
}

}  // namespace

std::string KvFamilyName(uint64_t id) {
  return id == 0 ? kKvFamily : std::string(kStagedPrefix) + std::to_string(id);
}

std::optional<uint64_t> ParseKvFamilyName(std::string_view name) {
  if (name == kKvFamily) return 0;
  if (!name.starts_with(kStagedPrefix)) return std::nullopt;
  const std::string_view digits = name.substr(kStagedPrefix.size());
  uint64_t id = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), id);
  // Written the one way there is to write it.
  if (id == 0 || name != KvFamilyName(id)) return std::nullopt;
  return id;
}

FamilyHandle Engine::kv() const {
  std::lock_guard lock(kv_mutex_);
  return kv_;
}

// What raft_meta says, in which the WAL has been replayed by now: 0 for "kv".
StatusOr<uint64_t> Engine::KvFamilyOnRecord() const {
  std::string record;
  const rocksdb::Status status =
      db_->Get(rocksdb::ReadOptions(), raft_meta_, std::string(kKvFamilyKey), &record);
  if (status.IsNotFound()) return 0;
  if (!status.ok())
    return FromRocksDb(status, "reading where the applied state of " + path_ + " is");
  const StatusOr<uint64_t> id = DecodeKvFamily(record);
  if (!id.ok()) return id.status().WithMessage(path_ + ": " + id.status().message());
  return id;
}

// The family on record becomes kv_, the others are staged_.
Status Engine::ChooseKv(const std::map<uint64_t, FamilyHandle>& families) {
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t id, KvFamilyOnRecord());
  std::lock_guard lock(kv_mutex_);
  staged_ = families;
  const auto chosen = staged_.find(id);
  if (chosen == staged_.end()) {
    staged_.clear();
    return Status(Code::kCorruption, "the database " + path_ + " has no column family " +
                                         KvFamilyName(id) + ", which is its applied state; " +
                                         kDamageRemedy);
  }
  kv_ = chosen->second;
  staged_.erase(chosen);
  last_kv_id_ = id;
  return Status::Ok();
}

// RocksDB looks for every table when it opens a database, but for a blob file only when a value in
// it is read.
Status Engine::CheckBlobFiles() const {
  // A compaction may already run, and leave a file without any use that is listed here.
  (void)db_->DisableFileDeletions();
  const Status status = FindBlobFiles();
  (void)ResumeFileDeletions(*db_);
  return status;
}

// RocksDB looks at every file in the directory when deletions are allowed again.
Status Engine::DeleteUnusedFiles() {
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(db_->DisableFileDeletions(), "pausing file deletions"));
  return FromRocksDb(ResumeFileDeletions(*db_), "deleting unused files");
}

Status Engine::FindBlobFiles() const {
  rocksdb::ColumnFamilyMetaData metadata;
  db_->GetColumnFamilyMetaData(kv().get(), &metadata);
  for (const rocksdb::BlobMetaData& file : metadata.blob_files) {
    const std::string name = fs::path(file.blob_file_name).filename();
    uint64_t bytes = 0;
    const rocksdb::Status status = db_->GetEnv()->GetFileSize(path_ + "/" + name, &bytes);
    if (!status.ok() && !status.IsNotFound() && !status.IsPathNotFound()) {
      return FromRocksDb(status, "looking for " + path_ + "/" + name);
    }
    if (status.ok() && bytes == file.blob_file_size) continue;
    return {Code::kCorruption, "the database " + path_ + " needs " + name + " with " +
                                   std::to_string(file.blob_file_size) + " bytes, but " +
                                   (status.ok() ? "it has " + std::to_string(bytes)
                                                : std::string("there is no such file")) +
                                   "; " + kDamageRemedy};
  }
  return Status::Ok();
}

// What a crash left: a state that was to come and did not, or one that was replaced.
Status Engine::DropUnusedKv() {
  std::map<uint64_t, FamilyHandle> unused;
  {
    std::lock_guard lock(kv_mutex_);
    std::swap(unused, staged_);
  }
  for (const auto& [id, family] : unused) {
    LogInfo("removing applied state that is not in use, family={}", family->GetName());
    RAFTKV_RETURN_IF_ERROR(
        FromRocksDb(db_->DropColumnFamily(family.get()), "dropping " + family->GetName()));
  }
  return Status::Ok();
}

// RocksDB links the tables into the directory, syncs them and the directory, and writes its
// manifest, synced as well, before it returns.
Status Engine::Ingest(rocksdb::ColumnFamilyHandle* family, const std::vector<std::string>& tables) {
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  // The family is not in use, so no snapshot needs to be kept from seeing the tables, and they keep
  // sequence number 0: whatever is written later is newer.
  options.snapshot_consistency = false;
  options.allow_global_seqno = false;
  options.write_global_seqno = false;
  options.allow_blocking_flush = false;
  // RocksDB 7.8 asks a table for its first and last key and does not look whether that failed:
  // after a read error it takes the table in as one without keys, and nobody finds anything in it.
  RAFTKV_ASSIGN_OR_RETURN(const TableBounds given,
                          BoundsOf(tables, rocksdb::Options(db_->GetDBOptions(), kv_options_)));
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(db_->IngestExternalFile(family, tables, options),
                                     "taking tables into " + family->GetName()));
  if (BoundsIn(db_.get(), family) == given) return Status::Ok();
  return {Code::kIoError, "RocksDB took tables into " + family->GetName() +
                              " with other keys than they hold, as after a read error"};
}

StatusOr<uint64_t> Engine::StageKv(const std::vector<std::string>& tables) {
  AbortIfStopped(*db_);
  uint64_t id = 0;
  {
    std::lock_guard lock(kv_mutex_);
    id = ++last_kv_id_;
  }
  rocksdb::ColumnFamilyHandle* handle = nullptr;
  rocksdb::ColumnFamilyOptions options = kv_options_;
  options.write_buffer_size = kv_memtable_bytes_;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(db_->CreateColumnFamily(options, KvFamilyName(id), &handle),
                                     "making the column family " + KvFamilyName(id)));
  const FamilyHandle family = Own(handle);
  if (!tables.empty()) {
    if (Status status = Ingest(handle, tables); !status.ok()) {
      // Should this fail too, Open removes it.
      const rocksdb::Status dropped = db_->DropColumnFamily(handle);
      if (!dropped.ok())
        LogError("dropping {} failed, error={}", KvFamilyName(id), dropped.ToString());
      return status;
    }
  }
  std::lock_guard lock(kv_mutex_);
  staged_.emplace(id, family);
  return id;
}

StatusOr<FamilyHandle> Engine::TakeStaged(uint64_t id) {
  std::lock_guard lock(kv_mutex_);
  const auto staged = staged_.extract(id);
  if (staged.empty()) {
    return Status(Code::kNotFound, "no applied state is staged as " + KvFamilyName(id));
  }
  return staged.mapped();
}

Status Engine::DropStagedKv(uint64_t id) {
  RAFTKV_ASSIGN_OR_RETURN(const FamilyHandle family, TakeStaged(id));
  return FromRocksDb(db_->DropColumnFamily(family.get()), "dropping " + KvFamilyName(id));
}

std::pair<std::string, std::string> Engine::KvFamilyRecord(uint64_t id) {
  return {std::string(kKvFamilyKey), EncodeKvFamily(id)};
}

Status Engine::AdoptStagedKv(uint64_t id) {
  // The former state must not go while a start would still look for it.
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t on_record, KvFamilyOnRecord());
  if (on_record != id) {
    return Status(Code::kFailedPrecondition, "raft_meta says that the applied state is " +
                                                 KvFamilyName(on_record) + ", not " +
                                                 KvFamilyName(id));
  }
  RAFTKV_ASSIGN_OR_RETURN(FamilyHandle family, TakeStaged(id));
  {
    std::lock_guard lock(kv_mutex_);
    std::swap(kv_, family);
  }
  return FromRocksDb(db_->DropColumnFamily(family.get()), "dropping " + family->GetName());
}

std::string Engine::SlicePath(uint64_t number) const {
  return path_ + "/" + kSliceFilePrefix + std::to_string(number);
}

Status Engine::RemoveSlices(const std::string& path, rocksdb::Env* env) {
  std::vector<std::string> names;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->GetChildren(path, &names), "listing " + path));
  for (const std::string& name : names) {
    if (!name.starts_with(kSliceFilePrefix)) continue;
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->DeleteFile(path + "/" + name), "deleting " + name));
  }
  return Status::Ok();
}

Status Engine::AddKvTables(const std::vector<std::string>& tables) {
  // The tables are durable at once, so all earlier writes must be. If RocksDB had to flush them
  // itself, it would hold up the log meanwhile.
  AwaitRoomInKv(1 << 20);  // enough to be checked at once
  {
    const MeteredWait wait(Worker::kFlush);
    rocksdb::FlushOptions flush;
    flush.allow_write_stall = true;  // or it would wait for merges sooner than other writes do
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(db_->Flush(flush, kv().get()), "flushing kv"));
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;
  options.verify_checksums_before_ingest = true;  // or a bad first block would pass for no keys
  // While there is a snapshot, every table gets a new sequence number, and so level 0 stays in order.
  const rocksdb::ManagedSnapshot snapshot(db_.get());
  return FromRocksDb(db_->IngestExternalFile(kv().get(), tables, options), "adding tables to kv");
}

Status Engine::MakeCheckpoint(const std::string& path) {
  rocksdb::Checkpoint* made = nullptr;
  RAFTKV_RETURN_IF_ERROR(
      FromRocksDb(rocksdb::Checkpoint::Create(db_.get(), &made), "preparing a checkpoint"));
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  // Flushes every family (a WAL limit of 0): kv because what it holds is nowhere else, the others
  // so that there is no WAL to copy and to replay.
  return FromRocksDb(checkpoint->CreateCheckpoint(path, /*log_size_for_flush=*/0),
                     "making a checkpoint in " + path);
}

void Engine::AwaitRoomInKv(uint64_t bytes) {
  if (write_room_) write_room_->AwaitWrite(db_.get(), kv().get(), bytes);
}

int Engine::spare_level0_tables() const { return write_room_ ? WriteRoom::kSpareTables : 0; }

void Engine::ResizeCaches(uint64_t block_cache_bytes, uint64_t buffers_bytes) {
  EngineOptions resized;
  resized.block_cache_bytes = block_cache_bytes;
  live_index_bytes_ = LiveIndexBytes(resized);
  // All column families share this cache, for blocks and for large values.
  kv_options_.blob_cache->SetCapacity(block_cache_bytes - live_index_bytes_);
  scan_buffers_bytes_ = buffers_bytes;
}

Status Engine::ResizeMemtables(uint64_t kv_bytes, uint64_t log_bytes) {
  const auto resize = [this](rocksdb::ColumnFamilyHandle* family, uint64_t bytes) {
    if (db_->GetOptions(family).write_buffer_size == bytes) return Status::Ok();
    return FromRocksDb(db_->SetOptions(family, {{"write_buffer_size", std::to_string(bytes)}}),
                       "resizing the memtable of " + family->GetName());
  };
  kv_memtable_bytes_ = kv_bytes;
  log_memtable_bytes_ = log_bytes;
  if (write_room_) write_room_->SetMemtableBytes(kv_bytes);
  RAFTKV_RETURN_IF_ERROR(resize(raft_log_, log_bytes));
  RAFTKV_RETURN_IF_ERROR(resize(kv().get(), kv_bytes));
  // RocksDB would flush them only after the next write.
  const std::string active = "rocksdb.cur-size-active-mem-table";
  if (IntProperty(kv().get(), active) > 2 * kv_bytes) RAFTKV_RETURN_IF_ERROR(FlushKv());
  return IntProperty(raft_log_, active) > 2 * log_bytes ? FlushLog() : Status::Ok();
}

Status Engine::FlushKv() {
  while (write_room_ && !write_room_->MayFlush(db_.get(), kv().get())) {
    const MeteredWait wait(Worker::kMerge);
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  const MeteredWait wait(Worker::kFlush);
  rocksdb::FlushOptions flush;
  flush.wait = true;
  for (;;) {
    const FamilyHandle family = kv();
    const rocksdb::Status status = db_->Flush(flush, family.get());
    // Replaced meanwhile: the one that is kv now is to be flushed.
    if (status.IsColumnFamilyDropped() && kv() != family) continue;
    return FromRocksDb(status, "flushing " + family->GetName());
  }
}

StatusOr<std::string> Engine::GetFlushedKv(const std::string& key) const {
  rocksdb::ReadOptions read;
  read.read_tier = rocksdb::kPersistedTier;
  std::string value;
  const rocksdb::Status status = db_->Get(read, kv().get(), key, &value);
  if (!status.ok()) return FromRocksDb(status, "reading what kv has flushed");
  return value;
}

}  // namespace raftkv::store
