#include "server/admission/rooms/memory_budget.h"

#include "common/machine/memory_plan.h"

namespace raftkv {

void MemoryBudget::SetLimit(uint64_t limit_bytes, uint64_t cache_bytes, uint64_t lasting_bytes) {
  // For the program, its threads, the allocator's free pages and the kernel's buffers.
  const uint64_t overhead = (24 << 20) + limit_bytes / 10;
  const uint64_t rest = Rest(limit_bytes, lasting_bytes);
  limit_bytes_ = limit_bytes;  // first, for those that see the shares change
  work_bytes_ = std::max({Rest(rest, cache_bytes + overhead), rest / 3, uint64_t{32} << 20});
}

uint64_t MemoryBudget::RoomFor(Use use) const {
  uint64_t others = 0;
  for (const Use other : {kScans, kConnections}) others += other == use ? 0 : used(other);
  // A large write counts both as a request and as a write, but takes its memory only once.
  if (use != kWrites && use != kRequests) others += std::max(used(kWrites), used(kRequests));
  return std::max(Rest(pool_bytes(), others), pool_bytes() / 12);
}

Limit MemoryBudget::LimitOf(Use use) {
  switch (use) {
    case kScans:
      return Limit::kResponseMemory;
    case kWrites:
      return Limit::kWriteMemory;
    case kConnections:
      return Limit::kBufferMemory;
    case kRequests:
      return Limit::kRequestMemory;
    case kLeases:
      return Limit::kLeaseMemory;
    case kUsers:
      return Limit::kUserMemory;
    case kLongKeys:
      return Limit::kKeyMemory;
    default:
      return Limit::kClientMemory;
  }
}

void MemoryBudget::CountRefusal(Use use, Holder refused) {
  refusals_.Note(LimitOf(use), Culprit(refused.client));
}

uint64_t MemoryBudget::Culprit(uint64_t otherwise) const {
  const MutexLock lock(&shares_mutex_);
  const uint64_t largest = shares_.Culprit();
  return shares_.OfClient(largest) > reserve_bytes() / 4 ? largest : otherwise;
}

bool MemoryBudget::TryTake(Use use, uint64_t bytes, Rank rank) {
  uint64_t before = used(use);
  do {
    if (!Fits(use, before, bytes, rank)) return false;
  } while (!used_[use].compare_exchange_weak(before, before + bytes, std::memory_order_relaxed));
  return true;
}

void MemoryBudget::Attribute(Holder holder, int64_t bytes) {
  const MutexLock lock(&shares_mutex_);
  if (bytes >= 0) return shares_.Add(holder, static_cast<uint64_t>(bytes));
  shares_.Remove(holder, static_cast<uint64_t>(-bytes));
}

bool MemoryBudget::TakeReserve(Holder holder, uint64_t bytes) {
  // The reserve is not set aside, so the memory must really be free.
  if (bytes > HeadroomBytes()) return false;
  const MutexLock lock(&shares_mutex_);
  if (!shares_.MayUseReserve(holder, bytes, reserve_bytes(), reserve_used_)) return false;
  reserve_used_ += bytes;
  shares_.Add(holder, bytes);
  return true;
}

void MemoryBudget::ReturnReserve(Holder holder, uint64_t bytes) {
  const MutexLock lock(&shares_mutex_);
  reserve_used_ -= bytes;
  shares_.Remove(holder, bytes);
}

bool MemoryBudget::AddWrite(uint64_t command_bytes) {
  if (command_bytes == 0) return true;
  const uint64_t bytes = kCopiesOfAWrite * command_bytes;
  const uint64_t before = used_[kWrites].fetch_add(bytes, std::memory_order_relaxed);
  // Small writes have a count of their own, because large ones can be far beyond the pool: they
  // borrow, and the pool shrinks under them.
  const uint64_t reserve = command_bytes <= kSmallBytes ? pool_bytes() / 12 : 0;
  if (reserve > 0 && small_write_bytes_.fetch_add(bytes, std::memory_order_relaxed) < reserve)
    return true;
  return before < RoomFor(kWrites) + reserve || before < SpareBytes();
}

void MemoryBudget::RemoveWrite(uint64_t command_bytes) {
  if (command_bytes == 0) return;
  const uint64_t bytes = kCopiesOfAWrite * command_bytes;
  used_[kWrites].fetch_sub(bytes, std::memory_order_relaxed);
  if (command_bytes <= kSmallBytes) small_write_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
}

bool MemoryBudget::Fits(Use use, uint64_t before, uint64_t bytes, Rank rank) {
  const uint64_t limit = limit_bytes();
  const uint64_t wanted = before + bytes;
  if (use == kRenewals) return wanted <= limit / 64;
  if (use == kLongKeys) return LimitForLongKeys(wanted) <= limit;
  if (use < kClients) {
    // Otherwise a request that is larger than the pool could be refused for ever.
    const bool is_alone = before <= pool_bytes() / 12;
    return wanted <= RoomFor(use) || wanted <= (is_alone ? HeadroomBytes() : SpareBytes());
  }
  const uint64_t lent = use == kClients ? 0 : std::min(lent_bytes_.load(), used(kClients));
  const uint64_t left = Rest(limit / 2, Rest(lasting_bytes(), used(use) + lent));
  // Each use keeps a part to itself, so that leases can't lock out clients, nor clients leases.
  if (use != kClients)
    return wanted <= std::min(std::max(Rest(left, limit / 32), limit / 32), LastingShare(use));
  return FitsClients(std::max(left, limit / 8), before, bytes, rank);
}

bool MemoryBudget::FitsClients(uint64_t room, uint64_t before, uint64_t bytes, Rank rank) {
  // The loan shrinks as clients leave. If the exchange fails, another thread has a newer value.
  uint64_t lent = lent_bytes_;
  const uint64_t needed = Rest(before, room / kCall * kConnection);
  if (needed < lent && lent_bytes_.compare_exchange_strong(lent, needed)) lent = needed;

  const uint64_t wanted = before + bytes;
  if (wanted <= limit_bytes() / 16) return true;
  // The loan raises the bounds of all ranks alike, so that calls and probes keep their room.
  const uint64_t planned = room / kCall * rank;
  // The caches need a moment to make room. Calls are too frequent to measure the process for each.
  if (wanted <= planned + lent) return rank > kStream || !IsShort();
  if (rank > kRenewal || !CanLendToClients(bytes)) return false;
  lent_bytes_ = wanted - planned;
  return true;
}

bool MemoryBudget::CanLendToClients(uint64_t bytes) const {
  // This loan can't be called back, so it leaves what the smallest caches and budget need.
  const uint64_t limit = limit_bytes();
  const uint64_t most = Rest(limit, std::max(limit / 4, uint64_t{64} << 20));
  // A connection takes its memory only after it is admitted, so measuring alone would let in any
  // burst. An idle one takes less than four fifths of what it counts as.
  if (lasting_bytes() + bytes > most / 4 * 5) return false;
  // Sockets count against a container's limit, but not in the size of the process.
  const uint64_t socket_bytes = used(kClients) / 6;
  return held_bytes_() + socket_bytes + bytes <= most;
}

}  // namespace raftkv
