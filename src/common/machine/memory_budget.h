// Divides the memory that a node has beside its caches among all kinds of work.
//
// Scans, writes and connections' buffers share one pool, so that each alone can be large. Everything else
// has a fixed share. Nothing that members must compute alike depends on this.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

namespace raftkv {

// Thread-safe.
class MemoryBudget {
 public:
  enum Use : uint8_t { kScans, kWrites, kConnections, kUses };
  // Requests and answers up to this size are never refused for the sake of larger ones.
  static constexpr size_t kSmallBytes = 32 << 10;

  // There is no limit.
  MemoryBudget() = default;
  // `cache_bytes` is the most that caches and memtables take. `held_bytes` measures the process.
  MemoryBudget(uint64_t limit_bytes, uint64_t cache_bytes, std::function<uint64_t()> held_bytes)
      : limit_bytes_(limit_bytes), held_bytes_(std::move(held_bytes)) {
    // For the program, its threads, the allocator's free pages and the kernel's buffers.
    const uint64_t overhead = (24 << 20) + limit_bytes / 10;
    work_bytes_ =
        std::max({Rest(limit_bytes, cache_bytes + overhead), limit_bytes / 3, uint64_t{32} << 20});
  }

  bool is_limited() const { return limit_bytes_ != 0; }
  uint64_t limit_bytes() const { return limit_bytes_; }
  uint64_t pool_bytes() const { return work_bytes_ / 8 * 5; }

  // Each of these returns `usual`, or less if the budget is too small for that.
  uint64_t ForWatchEvents(uint64_t usual) const { return Share(usual, 12); }
  uint64_t ForWatches(uint64_t usual) const { return Share(usual, 3); }
  uint64_t ForUncommittedEntries(uint64_t usual) const { return Share(usual, 4); }
  uint64_t ForHttp(uint64_t usual) const { return Share(usual, 16); }
  // For each queue or cache of entries or changes, and each buffer of a backup.
  uint64_t ForBuffer(uint64_t usual) const { return Share(usual, 40); }

  // Counts memory of the pool. Without a limit, this costs and counts nothing.
  void Add(Use use, int64_t bytes) {
    if (is_limited() && bytes != 0)
      used_[use].fetch_add(static_cast<uint64_t>(bytes), std::memory_order_relaxed);
  }
  uint64_t used(Use use) const { return used_[use].load(std::memory_order_relaxed); }
  // Returns how much `use` may take in all: what the others leave, but always enough to go on.
  uint64_t RoomFor(Use use) const {
    uint64_t others = 0;
    for (const Use other : {kScans, kWrites, kConnections})
      others += other == use ? 0 : used(other);
    return std::max(Rest(pool_bytes(), others), pool_bytes() / 12);
  }

  // The budget assumes that all caches and shares are full, which is rare. So work that it would
  // refuse may borrow this much of the memory that is really free. These three cost a system call.
  uint64_t SpareBytes() const {
    return is_limited() ? Rest(limit_bytes_ / 4 * 3, held_bytes_()) : 0;
  }
  // Returns how much more the process can take for a moment, without coming close to its limit.
  uint64_t HeadroomBytes() const {
    return is_limited() ? Rest(limit_bytes_ / 10 * 9, held_bytes_()) : UINT64_MAX;
  }
  // Returns whether borrowed memory must be given back.
  bool IsShort() const { return HeadroomBytes() == 0; }

 private:
  static uint64_t Rest(uint64_t bytes, uint64_t taken) { return bytes - std::min(bytes, taken); }
  uint64_t Share(uint64_t usual, uint64_t parts) const {
    return std::min(usual, work_bytes_ / parts);
  }

  uint64_t limit_bytes_ = 0;
  std::function<uint64_t()> held_bytes_;
  uint64_t work_bytes_ = uint64_t{1} << 60;
  std::array<std::atomic<uint64_t>, kUses> used_{};
};

// For parts that are used outside a node.
inline MemoryBudget* NoMemoryLimit() {
  static MemoryBudget budget;
  return &budget;
}

}  // namespace raftkv
