// Admits watches and their streams, up to --max-watches and their share of the memory.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/shares/share_ledger.h"
#include "common/status.h"
#include "server/admission/rooms/memory_budget.h"

namespace raftkv::server {

// Not thread-safe.
class WatchRoom {
 public:
  WatchRoom(const MemoryBudget* budget, size_t watches_max)
      : budget_(budget), watches_max_(watches_max) {}

  Status AddStream(Holder holder);
  void RemoveStream(Holder holder);
  // `key_bytes` is the size of the watch's key and of the end of its range.
  Status AddWatch(Holder holder, size_t key_bytes);
  void RemoveWatch(Holder holder, size_t key_bytes);
  uint64_t refused() const {
    return budget_->refusals().count(Limit::kWatches) +
           budget_->refusals().count(Limit::kWatchMemory);
  }

  // Returns whether a half of the memory for events may grow to `half_bytes`, beyond its share.
  // `usual_bytes` is what both halves have where memory is plenty.
  static bool MayLendToEvents(const MemoryBudget& budget, size_t usual_bytes, size_t half_bytes);

 private:
  Status CheckMemory(Holder holder, size_t bytes, Code code);

  const MemoryBudget* const budget_;
  const size_t watches_max_;
  ShareLedger weights_;   // of the watches
  ShareLedger bytes_;     // of the watches and streams
  ReserveGauge reserve_;  // of those bytes
};

}  // namespace raftkv::server
