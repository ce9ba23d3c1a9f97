// Stops a merge that RocksDB runs on its own threads before it fills the disk, and notes one that has met
// damage.
//
// A merge writes its output before it deletes its input, and clients go on writing meanwhile. So no
// check at its beginning can tell whether it fits. What happens after a stop is up to
// merges/merge_planner.h.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <utility>

#include <rocksdb/listener.h>

#include "store/engine/engine_options.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {

// Works only on a file system of reserve_file_system.h. Thread-safe.
class MergeGuard : public rocksdb::EventListener {
 public:
  // Automatic merges leave `reserve_bytes` free, and those that free space of the log leave
  // `log_floor_bytes`.
  MergeGuard(uint64_t reserve_bytes, uint64_t log_floor_bytes, bool allows_merges)
      : reserve_bytes_(std::max<uint64_t>(reserve_bytes, 1)),
        log_floor_bytes_(log_floor_bytes),
        allows_merges_(allows_merges) {}

  // Returns false if the start or an automatic merge has found damage, at which merges would fail.
  bool allows_merges() const { return allows_merges_; }
  // Returns the damage that an automatic merge has met since the last call, or OK.
  rocksdb::Status TakeDamage() {
    const std::lock_guard lock(mutex_);
    return std::exchange(damage_, rocksdb::Status::OK());
  }

  // Sets how much the merges of CompactRange leave free.
  void SetFloor(uint64_t bytes) { floor_bytes_ = bytes; }
  // Returns the size of the input of an automatic merge that was stopped since the last call, or 0.
  uint64_t TakeStoppedBytes() { return stopped_bytes_.exchange(0); }

  // RocksDB calls these on the merge's thread. 7.8 leaves out the reason when a subcompaction begins.
  void OnCompactionBegin(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& info) override {
    is_automatic_ = info.compaction_reason != rocksdb::CompactionReason::kManualCompaction;
    if (ParseKvFamilyName(info.cf_name)) {
      keep_free_ = is_automatic_ ? reserve_bytes_ : floor_bytes_.load();
    } else if (info.cf_name == kRaftLogFamily) {
      // Most merges of the log free space. But after a snapshot is released, as by any range, RocksDB
      // copies tables only to clear their sequence numbers.
      const bool is_needless =
          info.compaction_reason == rocksdb::CompactionReason::kBottommostFiles;
      keep_free_ = is_needless ? reserve_bytes_ : log_floor_bytes_;
    }
  }
  // Only the subcompaction writes tables. The thread may write the MANIFEST too, which must not fail.
  void OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& /*info*/) override {
    if (keep_free_ != 0) SetReserveOfThread(keep_free_, /*canceled=*/nullptr, is_automatic_);
  }
  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& /*info*/) override {
    SetReserveOfThread(0);
  }
  void OnCompactionCompleted(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& info) override {
    keep_free_ = 0;
    if (!ParseKvFamilyName(info.cf_name)) return;
    if (info.status.IsCompactionTooLarge()) {
      stopped_bytes_ = std::max<uint64_t>(info.stats.total_input_bytes, 1);
    } else if (info.status.IsCorruption() && is_automatic_ && allows_merges_.exchange(false)) {
      const std::lock_guard lock(mutex_);
      damage_ = info.status;
    }
  }

 private:
  static inline thread_local bool is_automatic_ = false;
  static inline thread_local uint64_t keep_free_ = 0;
  const uint64_t reserve_bytes_;
  const uint64_t log_floor_bytes_;
  std::atomic<bool> allows_merges_;
  std::atomic<uint64_t> floor_bytes_{0};
  std::atomic<uint64_t> stopped_bytes_{0};
  std::mutex mutex_;
  rocksdb::Status damage_;
};

}  // namespace raftkv::store
