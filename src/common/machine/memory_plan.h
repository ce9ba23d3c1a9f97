// Decides how large a node's caches are, as its memory limit changes and its clients come and go.
// Uses no threads and no clock.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace raftkv {

// Holds what the operator has set. 0 stands for a flag that was not given.
struct MemoryFlags {
  uint64_t limit_bytes = 0;
  uint64_t block_cache_bytes = 0;
  uint64_t memtable_bytes = 0;
};

struct MemoryPlan {
  uint64_t limit_bytes = 0;
  uint64_t lasting_bytes = 0;  // is set aside for the lasting uses of memory_budget.h
  uint64_t block_cache_bytes = 256 << 20;
  uint64_t memtable_bytes = 64 << 20;
  uint64_t log_memtable_bytes = 128 << 20;

  // Returns the most that caches and memtables take together.
  uint64_t cache_bytes() const {
    return block_cache_bytes + 3 * memtable_bytes + 2 * log_memtable_bytes;
  }
  bool operator==(const MemoryPlan&) const = default;
};

// The usual caches take half of this. With less memory they shrink.
inline constexpr uint64_t kRoomyLimitBytes = uint64_t{1536} << 20;

// Tools and tests that don't measure their machine assume this much.
inline constexpr uint64_t kUsualMachineBytes = uint64_t{16} << 30;

// Returns the smallest limit that has room for stored keys of this weight (store/engine/long_keys.h).
constexpr uint64_t LimitForLongKeys(uint64_t weight) { return weight / 3 * 4; }

// Plans for the flag's limit, or else for the system's. Sizes that flags have set are kept.
MemoryPlan PlanMemory(const MemoryFlags& flags, uint64_t system_limit_bytes,
                      uint64_t lasting_bytes = 0);

// Shrinks the plan at once, but lets it grow only when there has been room for a while. So neither
// clients that come and go nor one failure to read the limit makes the caches swing.
class MemoryPlanner {
 public:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr auto kGrowAfter = std::chrono::seconds(3);

  explicit MemoryPlanner(const MemoryPlan& first) : plan_(first) {}

  // Takes the plan that would fit now. Returns whether plan() has changed.
  bool Step(const MemoryPlan& fitting, Time now);
  const MemoryPlan& plan() const { return plan_; }

 private:
  MemoryPlan plan_;
  std::optional<Time> has_room_since_;
};

}  // namespace raftkv
