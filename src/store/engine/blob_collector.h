// Frees the disk space of large values that are no longer in use.
//
// Values of kv from kLargeValueBytes on lie in blob files, so that a compaction moves references to
// them and not the values (engine_options.cc). RocksDB removes a blob file once nothing in it is in
// use. It has two gaps, which this closes. First, it learns that a value is not in use only when a
// compaction brings the value's record and its deletion together, and records are so small here
// that this may take long. Second, a single value in use keeps its whole file. RocksDB can move
// such values to a new file while it compacts, but then it does so in each compaction, whether that
// frees much or little (blob_garbage_collection_age_cutoff).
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

// Not thread-safe.
class BlobCollector {
 public:
  // Collects once the blob files have grown by `growth_min` bytes, and by as much as they and the
  // tables that refer to them took after the last collection. Up to half of that may still have been
  // garbage, so the files can take four times what is in use, and once more while it is moved.
  explicit BlobCollector(Engine* engine, const BlobCollectorOptions& options = {});

  // Whether there is something to do. Costs next to nothing, so it can be asked after every flush.
  bool IsDue();
  // Brings records and deletions together, then moves values out of files that are mostly garbage.
  // May take long; reads and writes go on meanwhile. Ends early, without an error, once `canceled`
  // is true.
  Status Collect(std::atomic<bool>* canceled);
  // Moves all values in use to new files, if at least a tenth of what lies in the files is known not
  // to be in use. Ends as Collect does.
  Status MoveAll(std::atomic<bool>* canceled);

 private:
  uint64_t BlobBytes(const FamilyHandle& kv) const;
  // Returns whether the values in use in the oldest `files` blob files fit on the disk once more. If
  // not, logs so.
  bool HasSpaceToMove(const rocksdb::ColumnFamilyMetaData& kv, size_t files) const;
  // Compacts the tables. With `move`, the values in the oldest `files` blob files go to new ones.
  Status Compact(const FamilyHandle& kv, size_t files, bool move, std::atomic<bool>* canceled);

  Engine* const engine_;
  const BlobCollectorOptions options_;
  std::string family_;      // the family that collected_ is about; a snapshot brings another
  uint64_t collected_ = 0;  // bytes of blob files after the last collection
};

}  // namespace raftkv::store
