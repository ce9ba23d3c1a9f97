#include "common/machine/memory_plan.h"

#include <algorithm>

namespace raftkv {
namespace {

uint64_t PlannedBytes(const MemoryPlan& plan) { return plan.limit_bytes - plan.lasting_bytes; }

}  // namespace

MemoryPlan PlanMemory(const MemoryFlags& flags, uint64_t system_limit_bytes,
                      uint64_t lasting_bytes) {
  MemoryPlan plan;
  plan.limit_bytes = flags.limit_bytes != 0 ? flags.limit_bytes : system_limit_bytes;
  // The plan changes in steps, because each change of the memtables costs a write to the disk.
  if (const uint64_t step = plan.limit_bytes / 16; step > 0)
    plan.lasting_bytes = std::min<uint64_t>(lasting_bytes / step, 12) * step;
  if (PlannedBytes(plan) < kRoomyLimitBytes) {
    // Smaller memtables would be flushed all the time, and save little beside the program itself.
    constexpr uint64_t kMebibytesMin = 96;
    const uint64_t mebibytes = std::max(PlannedBytes(plan) >> 20, kMebibytesMin);
    plan.log_memtable_bytes = 48 << 20;  // the rest of it is worth more as room for requests
    for (uint64_t* size : {&plan.block_cache_bytes, &plan.memtable_bytes, &plan.log_memtable_bytes})
      *size = (*size * mebibytes / kRoomyLimitBytes) << 20;
  }
  if (flags.block_cache_bytes != 0) plan.block_cache_bytes = flags.block_cache_bytes;
  if (flags.memtable_bytes != 0) plan.memtable_bytes = flags.memtable_bytes;
  return plan;
}

bool MemoryPlanner::Step(const MemoryPlan& fitting, Time now) {
  if (PlannedBytes(fitting) > PlannedBytes(plan_)) {
    if (!has_room_since_) has_room_since_ = now;
    if (now - *has_room_since_ < kGrowAfter) return false;
  }
  has_room_since_.reset();
  if (fitting == plan_) return false;
  plan_ = fitting;
  return true;
}

}  // namespace raftkv
