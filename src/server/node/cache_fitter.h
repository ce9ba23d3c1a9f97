// Lets the block cache make room for memory that no budget counts.
//
// RocksDB's merges and iterators hold a block and a key of each table that they read, and a scan keeps
// old memtables alive. With large keys, that can be a third of a small limit. Nobody knows the amount
// in advance, so it is measured, as the size of the process. Uses no threads and no clock.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/machine/memory_plan.h"

namespace raftkv::server {

class CacheFitter {
 public:
  // Takes what the process holds now, and returns how large the block cache may be. It shrinks at once
  // and grows slowly, because such memory comes in bursts that are quicker than these calls.
  uint64_t Step(const MemoryPlan& plan, uint64_t held_bytes, MemoryPlanner::Time now) {
    const uint64_t part = std::max<uint64_t>(plan.block_cache_bytes / kParts, 1);
    // Except under the smallest limits, full caches and the program itself stay below this.
    const uint64_t line = plan.lasting_bytes + (plan.limit_bytes - plan.lasting_bytes) / 8 * 5;
    if (held_bytes > line) {
      yielded_parts_ = std::min(yielded_parts_ + (held_bytes - line) / part + 1, kParts - 1);
    }
    if (held_bytes > line - std::min(line, part)) {
      grows_at_ = now + MemoryPlanner::kGrowAfter;
    } else if (yielded_parts_ > 0 && now >= grows_at_) {
      --yielded_parts_;
      grows_at_ = now + MemoryPlanner::kGrowAfter;
    }
    return plan.block_cache_bytes - std::min(plan.block_cache_bytes, yielded_parts_ * part);
  }

 private:
  static constexpr uint64_t kParts = 8;

  uint64_t yielded_parts_ = 0;
  MemoryPlanner::Time grows_at_;
};

}  // namespace raftkv::server
