// Makes RocksDB's merges of the applied state smaller as the disk fills up.
//
// A merge writes its output before it deletes its input, and with the usual settings that can take
// 1.6 GiB. If the disk has less room, the merge is stopped (merge_guard.h). It would also fail to free
// the space of deleted data just when that is needed most. Smaller merges write more in total, so
// the usual settings stay while there is room for them.
#pragma once

#include <cstdint>
#include <string>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::store {

// Returns how often the usual sizes must be halved for a merge to take half of `free_bytes` at most.
int MergeHalvings(uint64_t free_bytes);

// This class is not thread-safe.
class MergeLimiter {
 public:
  // `engine` must outlive this object.
  explicit MergeLimiter(Engine* engine) : engine_(engine) {}

  // Changes the settings if `free_bytes` calls for it, which writes a small file. While there is room,
  // level 0 may grow to `level0_bytes_max`, if that is more than usual (tier_merger.h).
  Status FitTo(uint64_t free_bytes, uint64_t level0_bytes_max = 0);

 private:
  Engine* const engine_;
  std::string family_;  // the family that the next three are about; a snapshot brings another
  rocksdb::ColumnFamilyOptions usual_;
  int halvings_ = 0;
  uint64_t tier_bytes_ = 0;  // the `level0_bytes_max` in force
};

}  // namespace raftkv::store
