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
  // Moves stay out of this much of the free space if there is plenty more, so that they don't raise
  // the NOSPACE alarm. Otherwise they use it: that is what it is reserved for.
  uint64_t reserve_bytes = 0;
  uint64_t floor_bytes = 0;  // no move is begun that would leave less of the disk free
  // Once more than this share of all blob files is garbage, a collection empties old files until the
  // share is 80% of this, whatever that costs.
  double garbage_share_max = 1;
};

// Returns the error of a defragmentation that needs so much more free space.
Status ErrNoRoomToDefragment(uint64_t bytes_missing);

// This class is not thread-safe.
class BlobCollector {
 public:
  // Makes a collector. A collection is due once the blob files have grown by `growth_min` bytes,
  // and also by the size that they and the tables that refer to them had after the last collection.
  // This finds values that were overwritten. Deleted ones are found sooner (reclaim_plan.h).
  explicit BlobCollector(Engine* engine, const BlobCollectorOptions& options = {});

  // Returns whether a collection is due. Costs next to nothing, so it can be called after every
  // flush.
  bool IsDue();
  // Empties the oldest blob files, as far as at least `garbage_share` of their bytes is known not
  // to be in use. RocksDB knows that once the tables are merged, so merge them first. Values are
  // moved in steps that fit on the disk, and each step frees room for the next. Returns
  // kResourceExhausted if not even one file fits. May take long; reads and writes go on meanwhile.
  // Ends early, without an error, once `canceled` is true.
  Status Collect(double garbage_share, std::atomic<bool>* canceled);

 private:
  uint64_t BlobBytes(const FamilyHandle& kv) const;
  // Returns how many of the oldest files, up to the one numbered `last`, to empty in one step.
  StatusOr<size_t> FilesThatFit(const rocksdb::ColumnFamilyMetaData& kv, uint64_t last) const;
  // Moves the values in use in the oldest `files` blob files to new ones.
  Status Move(const FamilyHandle& kv, const rocksdb::ColumnFamilyMetaData& metadata, size_t files,
              std::atomic<bool>* canceled);

  Engine* const engine_;
  const BlobCollectorOptions options_;
  std::string family_;      // the family that collected_ is about; a snapshot brings another
  uint64_t collected_ = 0;  // bytes of blob files after the last collection
};

}  // namespace raftkv::store
