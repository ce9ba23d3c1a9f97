#include "store/engine/merge_guard.h"

#include <pthread.h>

#include <chrono>
#include <utility>

#include "common/log.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {
namespace {

thread_local bool merge_is_automatic = false;

// While merges are off, RocksDB also does not hold up writes for them. So deletes still work.
void AllowMerges(Engine* engine, const FamilyHandle& kv, bool allow) {
  const rocksdb::Status status =
      engine->db()->SetOptions(kv.get(), {{"disable_auto_compactions", allow ? "false" : "true"}});
  if (!status.ok()) LogError("can't pause or resume merges: {}", status.ToString());
}

bool HasFreeBytes(Engine* engine, uint64_t bytes) {
  uint64_t free_bytes = 0;
  return !engine->db()->GetEnv()->GetFreeSpace(engine->db()->GetName(), &free_bytes).ok() ||
         free_bytes >= bytes;
}

}  // namespace

void MergeGuard::Start(Engine* engine) {
  thread_ = std::jthread([this, engine](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "merge-guard");
    std::unique_lock lock(mutex_);
    while (changed_.wait(lock, stop, [this] { return stopped_.has_value(); }) &&
           !stop.stop_requested()) {
      const StoppedMerge merge = *stopped_;
      lock.unlock();
      PauseUntilRoom(engine, merge, stop);
      lock.lock();
    }
  });
}

void MergeGuard::Stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

// RocksDB would otherwise try the merge again each second, and stop writes as level 0 grows.
void MergeGuard::PauseUntilRoom(Engine* engine, const StoppedMerge& merge,
                                const std::stop_token& stop) {
  constexpr auto kLookEvery = std::chrono::milliseconds(100);
  const FamilyHandle kv = engine->kv();
  const uint64_t needed = reserve_bytes_ + merge.input_bytes;
  const bool is_current = kv->GetName() == merge.family;
  if (is_current) {
    LogWarning("pausing merges of tables until the disk has room, free_bytes_needed={}", needed);
    AllowMerges(engine, kv, false);
  }
  std::unique_lock lock(mutex_);
  while (is_current && !changed_.wait_for(lock, stop, kLookEvery, [this] { return !stopped_; })) {
    if (stop.stop_requested()) return;
    // A snapshot replaces the family by one whose merges are on.
    if (engine->kv() != kv || HasFreeBytes(engine, needed)) break;
  }
  stopped_.reset();
  lock.unlock();
  if (engine->kv() != kv || !is_current) return;
  LogInfo("resuming merges of tables");
  AllowMerges(engine, kv, true);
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
  const std::lock_guard lock(mutex_);
  if (IsReserveReached(info.status)) {
    stopped_ = {info.cf_name, info.stats.total_input_bytes};
  } else if (stopped_ && stopped_->family == info.cf_name && info.status.ok() &&
             info.compaction_reason == rocksdb::CompactionReason::kManualCompaction) {
    stopped_.reset();  // the defragmenter may have done its work
  } else {
    return;
  }
  changed_.notify_all();
}

// A merge that failed has changed nothing, so RocksDB may go on writing.
void MergeGuard::OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) {
  if (reason == rocksdb::BackgroundErrorReason::kCompaction && IsReserveReached(*status)) {
    *status = rocksdb::Status::OK();
  }
}

}  // namespace raftkv::store
