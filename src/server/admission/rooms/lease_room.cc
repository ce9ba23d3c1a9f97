#include "server/admission/rooms/lease_room.h"

#include <utility>

namespace raftkv::server {

bool LeaseRoom::Take(uint64_t client, uint64_t bytes) {
  const uint64_t reserve =
      ShareLedger::ReserveFor(budget_->LastingShare(MemoryBudget::kLeases)) / 8;
  const Holder holder{client};
  const MutexLock lock(&mutex_);
  const uint64_t used = budget_->used(MemoryBudget::kLeases);
  if (budget_->TryTake(MemoryBudget::kLeases, bytes, MemoryBudget::kCall)) {
    reserve_.OnFit(used + bytes);
    if (grants_[0].total() >= 2 * reserve) grants_[1] = std::exchange(grants_[0], {});
  } else {
    if (!grants_[0].MayUseReserve(holder, bytes + grants_[1].OfClient(client), reserve,
                                  reserve_.Taken(used))) {
      budget_->refusals().Note(Limit::kLeaseMemory, grants_[0].Culprit());
      return false;
    }
    budget_->Add(MemoryBudget::kLeases, static_cast<int64_t>(bytes));
  }
  grants_[0].Add(holder, bytes);
  return true;
}

}  // namespace raftkv::server
