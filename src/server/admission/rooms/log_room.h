// Limits the memory of the entries that the leader has not committed yet.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/status.h"
#include "server/admission/rooms/memory_budget.h"

namespace raftkv::server {

// Not thread-safe.
class LogRoom {
 public:
  explicit LogRoom(const MemoryBudget* budget) : budget_(budget) {}

  // Takes the log's share of the budget, and returns the most that Raft may hold.
  uint64_t FollowBudget(uint64_t usual_bytes) {
    share_ = budget_->ForUncommittedEntries(usual_bytes);
    // Only small writes get the additional half, so that large ones can't crowd them out.
    return share_ + share_ / 2;
  }
  // Returns whether the command is large, and the log has room only for small ones.
  bool IsTooLarge(size_t command_bytes, uint64_t held_bytes) const {
    return command_bytes > MemoryBudget::kSmallBytes && held_bytes > share_;
  }
  // Notes that the leader's log had no room for a client's write, and returns the error.
  Status Refuse() const { return budget_->refusals().Refuse(Limit::kLog, budget_->Culprit()); }

 private:
  const MemoryBudget* const budget_;
  uint64_t share_ = UINT64_MAX;
};

}  // namespace raftkv::server
