// What the planner of merges (merge_planner.h) is told, and what it tells the executor (merge_executor.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <rocksdb/metadata.h>

#include "common/status.h"
#include "store/engine/state_size.h"

namespace raftkv::store {

inline uint64_t BytesAbove(uint64_t bytes, uint64_t limit) {
  return bytes - std::min(bytes, limit);
}

struct MergeOptions {
  uint64_t reserve_bytes = 0;  // as --free-space-reserve-bytes
  // Bytes of tables that a rewrite merges a second; 0: no limit. The limit does not apply to large
  // values, nor while the disk is full.
  uint64_t rate_bytes = 0;
  uint64_t mebibyte = 1 << 20;  // the simulator shrinks all fixed sizes with this
};

struct MergeFacts {
  using Time = std::chrono::steady_clock::time_point;

  // From the node.
  Time now;
  bool is_disk_full = false;
  bool is_damaged = false;    // a read has met damage, which a merge would only meet again
  bool is_requested = false;  // somebody waits for a defragmentation
  int64_t revision = 0;
  int64_t compact_revision = 0;
  int64_t compacted_to = 0;
  uint64_t log_tidyings = 0;  // grows when the space of the log's deleted entries is wanted
  std::string log_start;      // the key below which they lie

  // From MergeExecutor::Look.
  uint64_t free_bytes = 0;
  uint64_t memtable_bytes = 64 << 20;  // the maximum of one; changes with the memory limit
  uint64_t unflushed_bytes = 0;        // of kv; measured only while a compaction runs
  uint64_t sequence = 0;               // of RocksDB's last write
  uint64_t stopped_merge_bytes = 0;    // see MergeGuard::TakeStoppedBytes
  bool is_merge_pending = false;       // RocksDB would begin one by itself
  rocksdb::ColumnFamilyMetaData kv;
  rocksdb::ColumnFamilyMetaData log;
  std::function<uint64_t()> measure_disk = [] { return uint64_t{0}; };  // the whole database
  std::function<uint64_t()> measure_log;                                // from `log_start` on
  std::function<StateSize()> measure;                                   // takes a while

  bool is_compacting() const { return compacted_to < compact_revision; }
};

// Governs the merges that RocksDB begins by itself.
struct MergeSettings {
  bool is_paused = true;
  bool may_stall_writes = false;  // while level 0 has many tables
  bool compresses_all = false;    // flushes and upper levels too, as tightly as the last level
  uint64_t level0_trigger = 0;
  uint64_t level_base_bytes = 0;
  uint64_t merge_bytes = 0;
  uint64_t file_bytes = 0;

  bool operator==(const MergeSettings&) const = default;
};

struct MergeJob {
  enum class Kind : uint8_t {
    kFlush,
    kTables,  // merges `tables` into `level`. Below level 0, RocksDB adds those that overlap them
    kRange,   // merges all levels from `first_key` to `last_key`
  };
  // One job runs in each at a time. Those of kLog are about the log, the others about kv.
  enum Lane : uint8_t { kMain, kJoin, kLog, kLanes };

  Kind kind = Kind::kTables;
  Lane lane = kMain;
  std::vector<std::string> tables;
  int level = 0;
  uint64_t table_bytes_max = UINT64_MAX;  // of the output
  std::vector<std::string> cuts;          // sorted keys, after each of which a new table begins
  std::string first_key;                  // empty: no bound
  std::string last_key;
  bool rewrites_last_level = false;  // even where no newer table overlaps it
  double blob_share = 0;             // of the blob files, oldest first, whose values are moved
  uint64_t keep_free_bytes = 0;
  // How fast the space of `tables` is freed afterwards, which is part of the job. 0, or a cancel: at once.
  uint64_t freed_bytes_per_second = 0;
};

// The number of tables that kTables has written. The errors kResourceExhausted (no room), kUnavailable
// (RocksDB has taken one of the tables) and kCancelled leave everything as it was.
using MergeResult = StatusOr<size_t>;

}  // namespace raftkv::store
