// Divides the memory that a node has beside its caches among all kinds of work.
//
// Scans, writes, large requests and connections' buffers share one pool, so that each alone can be
// large. Other work has a fixed share. What lasts for as long as clients like, such as connections
// and leases, may take half of the limit, and the caches, the pool and the shares shrink to make
// room for it (memory_plan.h). Connections and streams may also borrow memory that is really free.
// When a use is full, clients that hold little may still take from a small reserve.
// Nothing that members must compute alike depends on this.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "common/machine/memory_plan.h"
#include "common/machine/mutex.h"
#include "common/shares/share_ledger.h"
#include "server/admission/rooms/refusals.h"

namespace raftkv {

// Thread-safe.
class MemoryBudget {
 public:
  enum Use : uint8_t {
    // These share the pool.
    kScans,
    kWrites,
    kConnections,
    kRequests,
    // These last.
    kClients,  // open connections and calls
    kLeases,
    kUsers,
    kTokens,
    // This is a reserve for streams of lease renewals, for when kClients has no room.
    kRenewals,
    // Stored keys that a merge must hold several times (store/engine/long_key_weight.h).
    kLongKeys,
    kUses
  };
  // Says up to how many sixteenths of the room for kClients something is admitted. So new
  // connections are refused first, and probes last.
  enum Rank : uint8_t { kConnection = 12, kStream = 13, kRenewal = 14, kCall = 16, kProbe = 18 };
  // Requests and answers up to this size are never refused for the sake of larger ones.
  static constexpr size_t kSmallBytes = 32 << 10;
  // A command is also in the log writer's batch, and then in that of the apply thread.
  static constexpr uint64_t kCopiesOfAWrite = 3;

  // Makes the budget of a large machine on which nothing else runs.
  MemoryBudget() : MemoryBudget(kUsualMachineBytes, 0, [] { return 0; }) {}
  // `cache_bytes` is the most that caches and memtables take. `held_bytes` measures the process.
  MemoryBudget(uint64_t limit_bytes, uint64_t cache_bytes, std::function<uint64_t()> held_bytes)
      : held_bytes_(std::move(held_bytes)) {
    SetLimit(limit_bytes, cache_bytes, /*lasting_bytes=*/0);
  }
  // Changes the limit. `lasting_bytes` are set aside for the uses that last. A part
  // that keeps its share must ask for it again when HasChanged says so.
  void SetLimit(uint64_t limit_bytes, uint64_t cache_bytes, uint64_t lasting_bytes);
  // Returns whether the shares differ from those at the last call with `seen`, which starts at 0.
  bool HasChanged(uint64_t* seen) const {
    const uint64_t now = work_bytes_;
    return std::exchange(*seen, now) != now;
  }

  uint64_t limit_bytes() const { return limit_bytes_; }
  uint64_t pool_bytes() const { return work_bytes_ / 8 * 5; }

  // Each of these returns `usual`, or less if the budget is too small for that.
  uint64_t ForWatchEvents(uint64_t usual) const { return Share(usual, 12); }
  uint64_t ForWatches(uint64_t usual) const { return Share(usual, 3); }
  uint64_t ForUncommittedEntries(uint64_t usual) const { return Share(usual, 4); }
  uint64_t ForHttp(uint64_t usual) const { return Share(usual, 16); }
  // For each queue or cache of entries or changes, and each buffer of a backup.
  uint64_t ForBuffer(uint64_t usual) const { return Share(usual, 40); }

  // Counts memory, whether or not it fits.
  void Add(Use use, int64_t bytes) {
    if (bytes != 0) used_[use].fetch_add(static_cast<uint64_t>(bytes), std::memory_order_relaxed);
  }
  uint64_t used(Use use) const { return used_[use].load(std::memory_order_relaxed); }
  // Returns how much of the pool `use` may take: what the others leave, but always enough to go on.
  uint64_t RoomFor(Use use) const;
  // Counts `bytes` if they fit. If not, the caller notes the refusal.
  bool TryTake(Use use, uint64_t bytes, Rank rank = kCall);
  // Counts a write in progress, whether or not it fits, until RemoveWrite. Returns whether it fits.
  bool AddWrite(uint64_t command_bytes);
  void RemoveWrite(uint64_t command_bytes);
  // Replaces the count of a use that is measured from time to time.
  void Set(Use use, uint64_t bytes) { used_[use].store(bytes, std::memory_order_relaxed); }

  // Notes that `holder` has so many bytes more, or fewer, of what the uses count.
  void Attribute(Holder holder, int64_t bytes);
  // Returns whether `holder` may have `bytes` that don't fit their use, and if so attributes them.
  // The caller counts them in their use as well.
  bool TakeReserve(Holder holder, uint64_t bytes);
  void ReturnReserve(Holder holder, uint64_t bytes);
  uint64_t reserve_bytes() const { return limit_bytes_ / 32; }

  uint64_t lasting_bytes() const {
    return used(kClients) + used(kLeases) + used(kUsers) + used(kTokens);
  }
  // Returns the most that leases, users or tokens may take.
  uint64_t LastingShare(Use use) const { return limit_bytes_ / (use == kLeases ? 4 : 8); }

  // Every part that can refuse a client has the budget, so it also keeps the record of refusals.
  Refusals& refusals() const { return refusals_; }
  static Limit LimitOf(Use use);
  void CountRefusal(Use use, Holder refused = {});
  // Returns the client that holds the most memory, or `otherwise` if none holds much.
  uint64_t Culprit(uint64_t otherwise = 0) const;

  // The budget assumes that all caches and shares are full, which is rare. So work that it would
  // refuse may borrow this much of the memory that is really free. These three cost a system call.
  uint64_t SpareBytes() const { return Rest(limit_bytes_ / 4 * 3, held_bytes_()); }
  // Returns how much more the process can take for a moment, without coming close to its limit.
  uint64_t HeadroomBytes() const { return Rest(limit_bytes_ / 10 * 9, held_bytes_()); }
  // Returns whether borrowed memory must be given back.
  bool IsShort() const { return HeadroomBytes() == 0; }

 private:
  bool Fits(Use use, uint64_t before, uint64_t bytes, Rank rank);
  // Does the same for kClients, for which `room` is planned. Borrows more if it can.
  bool FitsClients(uint64_t room, uint64_t before, uint64_t bytes, Rank rank);
  bool CanLendToClients(uint64_t bytes) const;
  static uint64_t Rest(uint64_t bytes, uint64_t taken) { return bytes - std::min(bytes, taken); }
  uint64_t Share(uint64_t usual, uint64_t parts) const {
    return std::min(usual, work_bytes_ / parts);
  }

  std::atomic<uint64_t> limit_bytes_{0};
  std::atomic<uint64_t> work_bytes_{0};
  std::function<uint64_t()> held_bytes_;
  // These lie between the limit, which all threads read, and the counts, which they write.
  mutable Refusals refusals_;
  std::atomic<uint64_t> small_write_bytes_{0};  // a part of kWrites, and near it in memory
  std::array<std::atomic<uint64_t>, kUses> used_{};
  std::atomic<uint64_t> lent_bytes_{0};  // what kClients has borrowed beyond its planned room
  mutable Mutex shares_mutex_;
  ShareLedger shares_ RAFTKV_GUARDED_BY(shares_mutex_);
  uint64_t reserve_used_ RAFTKV_GUARDED_BY(shares_mutex_) = 0;
};

// For parts that serve no clients of a node: the port for members, the tools and the tests.
inline MemoryBudget* StandaloneBudget() {
  static MemoryBudget budget;
  return &budget;
}

}  // namespace raftkv
