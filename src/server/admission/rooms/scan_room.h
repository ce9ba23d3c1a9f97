// Keeps large reads within the memory budget. It fits the scheduler's limits to the budget, and decides
// which responses go to files and which are refused.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/status.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/admission/rooms/scan_scheduler.h"

namespace raftkv::server {

// Not thread-safe, except where a function says so.
class ScanRoom : public ScanScheduler {
 public:
  ScanRoom(const ScanLimits& limits, MemoryBudget* budget)
      : ScanScheduler(limits), usual_(limits), budget_(budget) {}

  // Works like Add, and notes a refusal.
  StatusOr<ScanId> Admit(Holder holder, bool may_refuse);
  // Counts what the scans hold, and fits their limits to what other work leaves. Call it before NextTurn.
  void FollowBudget();

  // Returns the size above which a response goes to a file. Thread-safe.
  size_t spill_bytes() const;
  // Returns whether RocksDB has taken the memory behind the pool, which may seem free. Thread-safe. It
  // measures the process, so call it without a lock.
  bool LacksMemory() const { return budget_->SpareBytes() < budget_->pool_bytes() / 4; }
  // Returns whether a response goes to a file whatever its size. `files` counts those in use.
  bool MustSpill(Holder holder, bool lacks_memory, int files) const;

  // Returns an error if a response can't take `bytes`. Of those, the process holds `kept_bytes` already.
  // Thread-safe.
  Status CheckAnswer(size_t bytes, size_t kept_bytes, bool has_spilled) const;
  // Notes that a read has ended with that error, or for lack of a file.
  void OnTooLarge(Holder holder, int64_t unix_time_s);
  // Cancels a scan that has waited too long for other work's memory, and returns its error.
  Status GiveUp(ScanId id);

 private:
  const ScanLimits usual_;  // before they are fitted to the budget
  MemoryBudget* const budget_;
  int64_t counted_bytes_ = 0;
};

}  // namespace raftkv::server
