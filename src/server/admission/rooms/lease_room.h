// Admits new leases while the memory budget has room for them, and then only to clients that were
// granted few.
//
// A stored lease does not say whose it is. So the latest grants stand in for what each client holds.
#pragma once

#include <array>
#include <cstdint>

#include "common/machine/mutex.h"
#include "common/shares/share_ledger.h"
#include "server/admission/rooms/memory_budget.h"

namespace raftkv::server {

// What a lease takes in a LeaseKeeper. Followers count it too, because each may have to lead.
inline constexpr uint64_t kLeaseMemoryBytes = 64;

// Thread-safe.
class LeaseRoom {
 public:
  explicit LeaseRoom(MemoryBudget* budget) : budget_(budget) {}

  // Counts `bytes` for the client's new leases, or counts a refusal and returns false.
  bool Take(uint64_t client, uint64_t bytes);

 private:
  MemoryBudget* const budget_;
  Mutex mutex_;
  // When the first has counted enough, it replaces the second.
  std::array<ShareLedger, 2> grants_ RAFTKV_GUARDED_BY(mutex_);
  ReserveGauge reserve_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::server
