// Frees the disk space of large values that are no longer in use.
//
// Values of kv that have kLargeValueBytes or more lie in blob files, so that a compaction moves
// references to them and not the values (engine_options.cc). RocksDB removes a blob file once
// nothing in it is in use. That leaves two gaps, which the collector closes. First, RocksDB learns
// that a value is not in use only when a compaction brings the value's record and its deletion
// together, and records are so small here that this may take long. Second, a single value in use
// keeps its whole file. RocksDB can move such values to a new file while it compacts, but then it
// does so in each compaction, whether that frees much or little
// (blob_garbage_collection_age_cutoff).
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include <rocksdb/metadata.h>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::store {

struct BlobCollectorOptions {
  uint64_t growth_min = 128 << 20;  // in bytes; see BlobCollector
  uint64_t reserve_bytes = 0;  // values are not moved if that could leave less of the disk free
};

// This class is not thread-safe.
class BlobCollector {
 public:
  // Makes a collector. A collection is due once the blob files have grown by `growth_min` bytes,
  // and also by the size that they and the tables that refer to them had after the last collection.
  // Up to half of that size may still have been garbage. So the files can take four times the size
  // of the values in use, and five times while those values are moved.
  explicit BlobCollector(Engine* engine, const BlobCollectorOptions& options = {});

  // Returns whether a collection is due. Costs next to nothing, so it can be called after every
  // flush.
  bool IsDue();
  // Compacts the tables, so that records meet their deletions. Then moves values out of files that
  // are mostly garbage. May take long; reads and writes go on meanwhile. Ends early, without an
  // error, once `canceled` is true.
  Status Collect(std::atomic<bool>* canceled);
  // Moves all values in use to new files, if at least a tenth of what lies in the files is known
  // not to be in use. Ends as Collect does.
  Status MoveAll(std::atomic<bool>* canceled);

 private:
  uint64_t BlobBytes(const FamilyHandle& kv) const;
  // Returns whether the values in use in the oldest `files` blob files fit on the disk once more.
  // If not, logs a warning.
  bool HasSpaceToMove(const rocksdb::ColumnFamilyMetaData& kv, size_t files) const;
  // Compacts the tables. With `move`, the values in the oldest `files` blob files go to new ones.
  Status Compact(const FamilyHandle& kv, size_t files, bool move, std::atomic<bool>* canceled);

  Engine* const engine_;
  const BlobCollectorOptions options_;
  std::string family_;      // the family that collected_ is about; a snapshot brings another
  uint64_t collected_ = 0;  // bytes of blob files after the last collection
};

}  // namespace raftkv::store
