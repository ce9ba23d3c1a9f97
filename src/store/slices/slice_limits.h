// Bounds the memory that applying takes. No result depends on these limits, and tests use tiny ones.
#pragma once

#include <cstddef>

#include "common/machine/thresholds.h"

namespace raftkv::store {

struct SliceLimits {
  // A batch takes no further entry once its requests, changes and responses need this much.
  size_t batch_bytes = Threshold(8 << 20, 1024);
  // A batch whose changes need this much is written in slices (sliced_batch.h). That costs a flush
  // and a few syncs, so only a large entry should cause it.
  size_t first_slice_bytes = Threshold(16 << 20, 2048);
  size_t slice_bytes = Threshold(4 << 20, 1024);
  // These two are sizes before compression: of a block of a run, and of a finished table.
  // A table that compresses well may hold up to eight times as much.
  size_t block_bytes = 32 << 10;
  size_t table_bytes = 32 << 20;
};

}  // namespace raftkv::store
