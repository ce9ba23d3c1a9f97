#include "store/engine/merge_guard.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <unordered_map>
#include <utility>

#include "common/log.h"
#include "common/stop.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {
namespace {

thread_local bool merge_is_automatic = false;

constexpr auto kGuardLooksEvery = std::chrono::milliseconds(100);

void ChangeOptions(Engine* engine, const FamilyHandle& kv,
                   const std::unordered_map<std::string, std::string>& options) {
  const rocksdb::Status status = engine->db()->SetOptions(kv.get(), options);
  if (!status.ok()) LogError("can't pause or resume merges: {}", status.ToString());
}

struct TableSizes {
  uint64_t all_bytes = 0;
  uint64_t level0_bytes = 0;
  int level0_tables = 0;
};

TableSizes SizesOfTables(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ColumnFamilyMetaData data;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &data);
  const rocksdb::LevelMetaData& level0 = data.levels.front();
  return {data.size, level0.size, static_cast<int>(level0.files.size())};
}

bool HasFreeBytes(Engine* engine, uint64_t bytes) {
  uint64_t free_bytes = 0;
  return !engine->db()->GetEnv()->GetFreeSpace(engine->db()->GetName(), &free_bytes).ok() ||
         free_bytes >= bytes;
}

// Returns once a merge of `input_bytes`, and of the tables that come meanwhile, fits or is no longer
// needed, but not while `is_held`. Also returns if a snapshot has replaced `kv`, or on `stop`.
void WaitForRoom(Engine* engine, const FamilyHandle& kv, uint64_t input_bytes,
                 uint64_t reserve_bytes, const std::atomic<bool>& is_held,
                 const std::stop_token& stop) {
  constexpr int kLooksPerCleanUp = 30;
  const uint64_t level0_before = SizesOfTables(engine, kv).level0_bytes;
  for (int looks = 1; !WaitForStop(stop, kGuardLooksEvery) && engine->kv() == kv; ++looks) {
    // RocksDB deletes the stopped merge's output only if no older flush or merge still runs.
    if (looks % kLooksPerCleanUp == 0) {
      const Status deleted = engine->DeleteUnusedFiles();
      if (!deleted.ok()) LogError("{}", deleted.message());
    }
    if (is_held) continue;
    if (engine->IntProperty(kv.get(), "rocksdb.compaction-pending") == 0) return;
    const TableSizes sizes = SizesOfTables(engine, kv);
    const uint64_t growth = sizes.level0_bytes - std::min(sizes.level0_bytes, level0_before);
    const uint64_t merge_bytes = std::min(sizes.all_bytes, input_bytes + growth);
    if (HasFreeBytes(engine, reserve_bytes + merge_bytes)) return;
  }
}

}  // namespace

void MergeGuard::Start(Engine* engine) {
  thread_ = std::jthread([this, engine](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "merge-guard");
    while (!stop.stop_requested()) {
      if (const std::optional<StoppedMerge> merge = TakeStopped(engine)) {
        Recover(engine, *merge, stop);
      }
      std::unique_lock lock(mutex_);
      changed_.wait(lock, stop, [this] { return stopped_.has_value() || is_held_; });
    }
  });
}

void MergeGuard::Stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void MergeGuard::SetHeld(bool is_held) {
  const std::lock_guard lock(mutex_);
  is_held_ = is_held;
  changed_.notify_all();
}

std::optional<MergeGuard::StoppedMerge> MergeGuard::TakeStopped(Engine* engine) {
  const FamilyHandle kv = engine->kv();
  const std::lock_guard lock(mutex_);
  if (!stopped_ && is_held_) return StoppedMerge{kv->GetName()};
  return std::exchange(stopped_, std::nullopt);
}

// Without the pause, RocksDB would try the merge again each second. And it stops all writes while
// level 0 has many tables: the deletes that could make room, and the change of options too. So that
// limit is lifted until level 0 is small again.
void MergeGuard::Recover(Engine* engine, StoppedMerge merge, const std::stop_token& stop) {
  const FamilyHandle kv = engine->kv();
  if (kv->GetName() != merge.family) return;
  const rocksdb::ColumnFamilyOptions usual = engine->db()->GetOptions(kv.get());
  const auto goes_on = [&] { return !stop.stop_requested() && engine->kv() == kv; };
  for (std::optional next(std::move(merge)); next;) {
    LogWarning("pausing merges of tables until the disk has room, free_bytes_needed={}",
               reserve_bytes_ + next->input_bytes);
    ChangeOptions(engine, kv,
                  {{"disable_auto_compactions", "true"},
                   {"level0_slowdown_writes_trigger", "1000000"},
                   {"level0_stop_writes_trigger", "1000000"}});
    WaitForRoom(engine, kv, next->input_bytes, reserve_bytes_, is_held_, stop);
    if (!goes_on()) return;
    LogInfo("resuming merges of tables");
    TakeStopped(engine);  // a try from before the pause
    ChangeOptions(engine, kv, {{"disable_auto_compactions", "false"}});
    do {
      WaitForStop(stop, kGuardLooksEvery);
      if (!goes_on()) return;
      next = TakeStopped(engine);
    } while (!next &&
             SizesOfTables(engine, kv).level0_tables >= usual.level0_slowdown_writes_trigger);
  }
  ChangeOptions(
      engine, kv,
      {{"level0_slowdown_writes_trigger", std::to_string(usual.level0_slowdown_writes_trigger)},
       {"level0_stop_writes_trigger", std::to_string(usual.level0_stop_writes_trigger)}});
}

// RocksDB 7.8 leaves out the reason when a subcompaction begins.
void MergeGuard::OnCompactionBegin(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& info) {
  merge_is_automatic = info.compaction_reason != rocksdb::CompactionReason::kManualCompaction;
}

// Only the subcompaction writes tables. The thread may write the MANIFEST too, which must not fail.
void MergeGuard::OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& info) {
  if (std::exchange(merge_is_automatic, false) && ParseKvFamilyName(info.cf_name)) {
    SetReserveOfThread(reserve_bytes_);
  }
}

void MergeGuard::OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& /*info*/) {
  SetReserveOfThread(0);
}

void MergeGuard::OnCompactionCompleted(rocksdb::DB* /*db*/,
                                       const rocksdb::CompactionJobInfo& info) {
  if (!IsReserveReached(info.status)) return;
  const std::lock_guard lock(mutex_);
  stopped_ = {info.cf_name, info.stats.total_input_bytes};
  changed_.notify_all();
}

// A merge that failed has changed nothing, so RocksDB may go on writing.
void MergeGuard::OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) {
  if (reason == rocksdb::BackgroundErrorReason::kCompaction && IsReserveReached(*status)) {
    *status = rocksdb::Status::OK();
  }
}

}  // namespace raftkv::store
