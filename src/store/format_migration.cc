#include "store/format_migration.h"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/write_batch.h>

#include "common/events/events.h"
#include "common/log.h"
#include "store/engine/iterator.h"
#include "store/engine/long_keys.h"
#include "store/merges/merge_executor.h"
#include "store/records/mvcc.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

class FormatMigration {
 public:
  FormatMigration(Engine* engine, const AppliedRecord& applied)
      : engine_(engine), kv_(engine->kv()), applied_(applied) {}

  Status Run(const std::stop_token& stop) {
    using Clock = std::chrono::steady_clock;
    const std::stop_callback on_stop(stop, [this] { is_stopped_ = true; });
    Clock::time_point reported_at = Clock::now();
    while (next_ != end_) {
      if (is_stopped_) return {Code::kCancelled, "the migration to format 2 was stopped"};
      RAFTKV_RETURN_IF_ERROR(MoveSome());
      if (Clock::now() < reported_at + std::chrono::seconds(10)) continue;
      reported_at = Clock::now();
      LogInfo("migrating to format 2, versions={} moved_bytes={}", versions_, moved_bytes_);
    }
    RAFTKV_RETURN_IF_ERROR(FreeOldCopies());
    rocksdb::WriteBatch empty;
    RAFTKV_RETURN_IF_ERROR(Write(ValueLayout::kApart, &empty));
    RAFTKV_RETURN_IF_ERROR(engine_->FlushKv());
    LogEvent(EventKind::kStorage, LogLevel::kInfo,
             "the migration to format 2 has ended, versions={} moved_bytes={}", versions_,
             moved_bytes_);
    return Status::Ok();
  }

 private:
  // Stays free, so that the node can go on with its start.
  static constexpr uint64_t kFreeBytesMin = 16 << 20;
  // Nothing else merges tables yet, so this also bounds their number in level 0.
  static constexpr uint64_t kMemtablesPerMerge = 8;

  Status MoveSome() {
    rocksdb::WriteBatch batch;
    RAFTKV_RETURN_IF_ERROR(ReadSome(&batch));
    if (batch.Count() == 0) return Status::Ok();
    const uint64_t bytes = batch.GetDataSize();
    RAFTKV_RETURN_IF_ERROR(MakeRoom(bytes));
    RAFTKV_RETURN_IF_ERROR(Write(ValueLayout::kMixed, &batch));
    unmerged_bytes_ += bytes;
    const bool is_merge_due = unmerged_bytes_ >= kMemtablesPerMerge * engine_->kv_memtable_bytes();
    return is_merge_due ? FreeOldCopies() : Status::Ok();
  }

  // Walks on from `next_`, and adds the moves to `batch`.
  Status ReadSome(rocksdb::WriteBatch* batch) {
    const rocksdb::Slice end(end_);
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
    options.fill_cache = false;
    options.iterate_upper_bound = &end;
    const auto it = OpenIterator(engine_->db(), kv_.get(), options);
    const uint64_t bytes_max = engine_->kv_memtable_bytes() / 16;
    uint64_t bytes = 0;
    for (it->Seek(next_); it->Valid() && bytes <= bytes_max; it->Next(), ++versions_) {
      RAFTKV_RETURN_IF_ERROR(Move(it->key().ToStringView(), it->value().ToStringView(), batch));
      bytes += it->key().size() + it->value().size();
    }
    next_ = it->Valid() ? it->key().ToString() : end_;
    return FromRocksDb(it->status(), "kv: look for large values");
  }

  Status Move(std::string_view key, std::string_view record, rocksdb::WriteBatch* batch) {
    if (record.size() < kApartValueBytes) return Status::Ok();
    DataRecord version;
    RAFTKV_RETURN_IF_ERROR(DecodeDataRecord(key, record, &version));
    if (version.value.size() < kApartValueBytes) return Status::Ok();
    moved_bytes_ += version.value.size();
    std::string stub;
    EncodeStub(key, version, &stub);
    rocksdb::Status status = batch->Put(kv_.get(), key, stub);
    if (status.ok()) status = batch->Put(kv_.get(), ValueKeyOf(key), record);
    if (status.ok() && key.size() >= kLongKeyBytes)
      status = batch->Delete(kv_.get(), KeyAfterValues());
    return FromRocksDb(status, "kv: move a value");
  }

  Status Write(ValueLayout layout, rocksdb::WriteBatch* batch) {
    applied_.layout = layout;
    rocksdb::WriteOptions options;
    options.disableWAL = true;  // as for all of kv; what a crash takes is moved again
    engine_->AwaitRoomInKv(batch->GetDataSize());
    rocksdb::Status status = batch->Put(kv_.get(), AppliedKey(), EncodeAppliedRecord(applied_));
    if (status.ok()) status = engine_->db()->Write(options, batch);
    return FromRocksDb(status, "kv: migrate to format 2");
  }

  // A flush that finds the disk full would stop RocksDB, so all that waits in memtables must fit.
  Status MakeRoom(uint64_t bytes) {
    while (true) {
      RAFTKV_ASSIGN_OR_RETURN(const uint64_t free, engine_->FreeBytes());
      if (free >= kFreeBytesMin + engine_->MemtableBytes() + bytes) return Status::Ok();
      if (unmerged_bytes_ == 0) {
        return {
            Code::kResourceExhausted,
            fmt::format("the disk has only {} MiB free, which is too little to migrate {} to "
                        "format 2. Nothing is lost. Make room for a second copy of its {} MiB, "
                        "and start again",
                        free >> 20, engine_->db()->GetName(), (engine_->DiskBytes() >> 20) + 1)};
      }
      RAFTKV_RETURN_IF_ERROR(FreeOldCopies());
    }
  }

  // Merges the stubs with the records that they replace. Their values are merged down too, because the
  // next flushed tables reach across them, and every later merge would copy them.
  Status FreeOldCopies() {
    if (std::exchange(unmerged_bytes_, 0) == 0) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(engine_->FlushKv());
    const std::string first = std::exchange(merged_to_, next_);
    RAFTKV_RETURN_IF_ERROR(Merge(first, next_));
    return Merge(ValueKeyOf(first), next_ == end_ ? KeyAfterValues() : ValueKeyOf(next_));
  }

  Status Merge(std::string first_key, std::string last_key) {
    MergeJob job;
    job.kind = MergeJob::Kind::kRange;
    job.first_key = std::move(first_key);
    job.last_key = std::move(last_key);
    job.keep_free_bytes = kFreeBytesMin;
    const Status merged = MergeExecutor(engine_).Run(job, &is_stopped_).status();
    // The moves may fit although this merge does not. The running node merges in smaller steps.
    return merged.code() == Code::kResourceExhausted ? Status::Ok() : merged;
  }

  Engine* const engine_;
  const FamilyHandle kv_;
  AppliedRecord applied_;
  const std::string end_ = std::string(1, kDataKind + 1);
  std::string next_ = std::string(1, kDataKind);  // the key at which the walk goes on
  std::string merged_to_ = next_;
  uint64_t unmerged_bytes_ = 0;
  uint64_t versions_ = 0;
  uint64_t moved_bytes_ = 0;
  std::atomic<bool> is_stopped_{false};
};

}  // namespace

Status MigrateToFormat2(Engine* engine, const AppliedRecord& applied, const std::stop_token& stop) {
  LogEvent(EventKind::kStorage, LogLevel::kInfo,
           "migrating to format 2, which keeps large values apart from their keys");
  return FormatMigration(engine, applied).Run(stop);
}

}  // namespace raftkv::store
