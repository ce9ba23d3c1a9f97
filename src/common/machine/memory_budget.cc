#include "common/machine/memory_budget.h"

namespace raftkv {

void MemoryBudget::SetLimit(uint64_t limit_bytes, uint64_t cache_bytes, uint64_t lasting_bytes) {
  // For the program, its threads, the allocator's free pages and the kernel's buffers.
  const uint64_t overhead = (24 << 20) + limit_bytes / 10;
  const uint64_t rest = Rest(limit_bytes, lasting_bytes);
  limit_bytes_ = limit_bytes;  // first, for those that see the shares change
  work_bytes_ = limit_bytes == 0
                    ? kUnlimitedBytes
                    : std::max({Rest(rest, cache_bytes + overhead), rest / 3, uint64_t{32} << 20});
}

uint64_t MemoryBudget::RoomFor(Use use) const {
  if (!is_limited()) return pool_bytes();
  uint64_t others = 0;
  for (const Use other : {kScans, kConnections}) others += other == use ? 0 : used(other);
  // A large write counts both as a request and as a write, but takes its memory only once.
  if (use != kWrites && use != kRequests) others += std::max(used(kWrites), used(kRequests));
  return std::max(Rest(pool_bytes(), others), pool_bytes() / 12);
}

bool MemoryBudget::Take(Use use, uint64_t bytes, Rank rank) {
  uint64_t before = used(use);
  do {
    if (!Fits(use, before, bytes, rank)) {
      CountRefusal(use);
      return false;
    }
  } while (!used_[use].compare_exchange_weak(before, before + bytes, std::memory_order_relaxed));
  return true;
}

bool MemoryBudget::Fits(Use use, uint64_t before, uint64_t bytes, Rank rank) const {
  const uint64_t limit = limit_bytes();
  if (limit == 0) return true;
  const uint64_t wanted = before + bytes;
  if (use == kRenewals) return wanted <= limit / 64;
  if (use < kClients) {
    // Otherwise a request that is larger than the pool could be refused for ever.
    const bool is_alone = before <= pool_bytes() / 12;
    return wanted <= RoomFor(use) || wanted <= (is_alone ? HeadroomBytes() : SpareBytes());
  }
  const uint64_t left = Rest(limit / 2, Rest(lasting_bytes(), used(use)));
  // Each use keeps a part to itself, so that leases can't lock out clients, nor clients leases.
  if (use != kClients) return wanted <= std::min(std::max(left, limit / 32), LastingShare(use));
  if (wanted <= limit / 16) return true;
  if (wanted > std::max(left, limit / 8) / kCall * rank) return false;
  // The caches need a moment to make room. Calls are too frequent to measure the process for each.
  return rank > kStream || !IsShort();
}

}  // namespace raftkv
