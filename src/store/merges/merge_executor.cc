#include "store/merges/merge_executor.h"

#include <set>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "store/engine/background_error_log.h"
#include "store/engine/merge_guard.h"
#include "store/engine/table_cuts.h"
#include "store/files/held_files.h"

namespace raftkv::store {
namespace {

// An automatic merge may have taken the job's tables since it was planned. RocksDB 7.8 fails an
// assertion if it is given only tables that are gone, while another merge runs.
bool AreTablesFree(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, const MergeJob& job) {
  rocksdb::ColumnFamilyMetaData now;
  db->GetColumnFamilyMetaData(family, &now);
  const std::set<std::string_view> wanted(job.tables.begin(), job.tables.end());
  size_t found = 0;
  for (const rocksdb::LevelMetaData& level : now.levels) {
    for (const auto& table : level.files) {
      if (level.level <= job.level && !table.being_compacted) found += wanted.count(table.name);
    }
  }
  return found == wanted.size();
}

rocksdb::Status MergeTables(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                            const MergeJob& job, std::atomic<bool>* canceled,
                            std::vector<std::string>* outputs) {
  if (!AreTablesFree(db, family, job)) return rocksdb::Status::Aborted("a table is taken or gone");
  rocksdb::CompactionOptions options;
  options.output_file_size_limit = job.table_bytes_max;
  // kv sets no compression for level 0, nor for the levels that RocksDB would leave empty.
  const bool is_as_usual = job.lane == MergeJob::kLog || job.level == db->NumberLevels(family) - 1;
  // A join must be quick. The other merges into those levels are the small steps on a full disk.
  const auto own = job.lane == MergeJob::kJoin ? rocksdb::kLZ4Compression : rocksdb::kZSTD;
  options.compression = is_as_usual ? rocksdb::kDisableCompressionOption : own;
  SetReserveOfThread(std::max<uint64_t>(job.keep_free_bytes, 1), canceled);
  BackgroundErrorLog::SetCallerGetsError(true);
  TableCuts::SetForThread(job.cuts);
  rocksdb::Status status =
      db->CompactFiles(options, family, job.tables, job.level, /*output_path_id=*/-1, outputs);
  TableCuts::SetForThread({});
  BackgroundErrorLog::SetCallerGetsError(false);
  SetReserveOfThread(0);
  return status;
}

rocksdb::Status MergeRange(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                           const MergeJob& job, std::atomic<bool>* canceled) {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.canceled = canceled;
  if (job.rewrites_last_level) {
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  }
  if (job.blob_share > 0) {
    options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
    options.blob_garbage_collection_age_cutoff = job.blob_share;
  }
  const rocksdb::Slice first(job.first_key);
  const rocksdb::Slice last(job.last_key);
  return db->CompactRange(options, family, first.empty() ? nullptr : &first,
                          last.empty() ? nullptr : &last);
}

bool AllowsMerges(const Engine& engine) {
  return engine.merge_guard() == nullptr || engine.merge_guard()->allows_merges();
}

}  // namespace

void MergeExecutor::Look(MergeFacts* facts) {
  const FamilyHandle kv = engine_->kv();
  const StatusOr<uint64_t> free = engine_->FreeBytes();
  facts->free_bytes = free.ok() ? *free : UINT64_MAX;
  facts->memtable_bytes = engine_->kv_memtable_bytes();
  facts->unflushed_bytes = facts->is_compacting() ? UnflushedBytes(engine_, kv.get()) : 0;
  facts->sequence = engine_->db()->GetLatestSequenceNumber();
  if (MergeGuard* const guard = engine_->merge_guard())
    facts->stopped_merge_bytes = guard->TakeStoppedBytes();
  if (!AllowsMerges(*engine_)) facts->is_damaged = true;
  facts->is_merge_pending = engine_->IntProperty(kv.get(), "rocksdb.compaction-pending") != 0;
  facts->measure = [this] { return MeasureState(engine_); };
  facts->measure_disk = [this] { return engine_->DiskBytes(); };
  facts->measure_log = [this, facts] {
    const rocksdb::Range kept(facts->log_start, "\xff");
    uint64_t bytes = 0;
    const bool is_known =
        engine_->db()->GetApproximateSizes(engine_->raft_log(), &kept, 1, &bytes).ok();
    return is_known ? bytes + engine_->MemtableBytes() / 2 : UINT64_MAX;
  };
  // Listing thousands of files ten times a second would keep an idle node busy.
  const std::string version = "rocksdb.current-super-version-number";
  const std::tuple current(kv->GetName(), engine_->IntProperty(kv.get(), version),
                           engine_->IntProperty(engine_->raft_log(), version));
  if (std::exchange(listed_, current) == current && facts->now < list_again_at_) return;
  list_again_at_ = facts->now + std::chrono::seconds(3);
  facts->kv = {};
  facts->log = {};
  engine_->db()->GetColumnFamilyMetaData(kv.get(), &facts->kv);
  engine_->db()->GetColumnFamilyMetaData(engine_->raft_log(), &facts->log);
  // RocksDB deletes a stopped merge's output only if no older flush or merge still runs.
  if (std::get<MergeSettings>(applied_).is_paused) (void)engine_->DeleteUnusedFiles();
}

Status MergeExecutor::TakeDamage() {
  MergeGuard* const guard = engine_->merge_guard();
  return guard == nullptr ? Status::Ok() : FromRocksDb(guard->TakeDamage(), "merging tables");
}

Status MergeExecutor::Apply(const MergeSettings& settings) {
  const FamilyHandle kv = engine_->kv();
  const bool is_paused = settings.is_paused || !AllowsMerges(*engine_);
  std::tuple wanted(kv->GetName(), settings);
  std::get<MergeSettings>(wanted).is_paused = is_paused;
  if (std::exchange(applied_, wanted) == wanted) return Status::Ok();
  const auto limit = [&](int usual) {
    return std::to_string(settings.may_stall_writes ? usual + engine_->spare_level0_tables()
                                                    : 1'000'000);
  };
  const rocksdb::Status status = engine_->db()->SetOptions(
      kv.get(), {{"disable_auto_compactions", is_paused ? "true" : "false"},
                 {"compression_per_level",
                  settings.compresses_all ? "kZSTD" : "kNoCompression:kLZ4Compression"},
                 {"level0_slowdown_writes_trigger", limit(kLevel0SlowsWrites)},
                 {"level0_stop_writes_trigger", limit(kLevel0StopsWrites)},
                 {"level0_file_num_compaction_trigger", std::to_string(settings.level0_trigger)},
                 {"max_bytes_for_level_base", std::to_string(settings.level_base_bytes)},
                 {"max_compaction_bytes", std::to_string(settings.merge_bytes)},
                 {"target_file_size_base", std::to_string(settings.file_bytes)},
                 {"blob_file_size", std::to_string(settings.file_bytes)}});
  return FromRocksDb(status, "changing the settings of merges");
}

MergeResult MergeExecutor::Run(const MergeJob& job, std::atomic<bool>* canceled) const {
  std::vector<std::string> outputs;
  if (job.kind == MergeJob::Kind::kFlush) {
    RAFTKV_RETURN_IF_ERROR(engine_->FlushKv());
    return outputs.size();
  }
  FamilyHandle kv = engine_->kv();
  auto* const family = job.lane == MergeJob::kLog ? engine_->raft_log() : kv.get();
  MergeGuard* const guard = engine_->merge_guard();
  if (guard != nullptr && job.lane == MergeJob::kMain) guard->SetFloor(job.keep_free_bytes);
  HeldFiles inputs;
  if (job.freed_bytes_per_second > 0) {
    for (const std::string& name : job.tables) inputs.Add(engine_->db()->GetName() + "/" + name);
  }
  const rocksdb::Status status = job.kind == MergeJob::Kind::kTables
                                     ? MergeTables(engine_->db(), family, job, canceled, &outputs)
                                     : MergeRange(engine_->db(), family, job, canceled);
  if (status.ok()) {
    kv.reset();  // If a snapshot replaces the family meanwhile, this would keep all its tables.
    inputs.Release(job.freed_bytes_per_second, [canceled](std::chrono::microseconds pause) {
      std::this_thread::sleep_for(pause);
      return !*canceled;
    });
    return outputs.size();
  }
  if (status.IsAborted() || status.IsInvalidArgument())
    return Status(Code::kUnavailable, status.ToString());
  // RocksDB would leave what the merge has written for up to six hours.
  RAFTKV_RETURN_IF_ERROR(engine_->DeleteUnusedFiles());
  if (*canceled || status.IsColumnFamilyDropped())
    return Status(Code::kCancelled, "the merge was stopped");
  if (status.IsManualCompactionPaused())
    return Status(Code::kResourceExhausted, "a merge does not fit the disk");
  return FromRocksDb(status, "merging tables");
}

}  // namespace raftkv::store
