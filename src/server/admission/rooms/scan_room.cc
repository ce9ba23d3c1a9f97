#include "server/admission/rooms/scan_room.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/files/spill_files.h"
#include "common/machine/thresholds.h"

namespace raftkv::server {
namespace {

// The oldest large scan may take most of the pool, so all others together must keep to the rest.
ScanLimits FitScansTo(const MemoryBudget& budget, ScanLimits limits) {
  const size_t pool = budget.pool_bytes();
  limits.answer_bytes_max = pool / 8 * 7;
  limits.place_bytes_max = pool;
  limits.shared_bytes = std::min(limits.shared_bytes, pool / 8);
  limits.connection_unsent_bytes_max = std::min(limits.connection_unsent_bytes_max, pool / 4);
  limits.reserve_bytes = std::min(limits.reserve_bytes, pool / 8);
  // A page of 1 MiB must stay short.
  const size_t short_slices = std::max<size_t>(pool / 128 / limits.slice_bytes, 3);
  limits.short_bytes = std::min(short_slices, limits.short_slices) * limits.slice_bytes;
  const size_t places = std::max<size_t>(pool / 16 / limits.short_bytes, 2);
  limits.short_places = std::min(limits.short_places, places);
  limits.long_places = std::min(limits.long_places, places);
  limits.connection_places =
      std::min(limits.connection_places, std::max<size_t>(limits.short_places - 1, 1));
  return limits;
}

}  // namespace

StatusOr<ScanRoom::ScanId> ScanRoom::Admit(Holder holder, bool may_refuse) {
  StatusOr<ScanId> id = Add(holder, may_refuse);
  if (!id.ok()) budget_->refusals().Note(Limit::kScans, Culprit());
  return id;
}

void ScanRoom::FollowBudget() {
  const auto held = static_cast<int64_t>(stats_.gathered_bytes + stats_.unsent_bytes);
  budget_->Add(MemoryBudget::kScans, held - std::exchange(counted_bytes_, held));
  // The others can always have a part of the pool, so a scan must not wait for that part.
  const size_t pool = budget_->pool_bytes();
  size_t lent = pool - std::min<size_t>(pool, budget_->RoomFor(MemoryBudget::kScans) + pool / 4);
  if (lent > 0) lent -= std::min<size_t>(lent, budget_->SpareBytes());
  SetLimits(FitScansTo(*budget_, usual_));
  SetLent(lent);
}

// Sorting takes twice as much again, so together they stay below ScanLimits::answer_bytes_max.
size_t ScanRoom::spill_bytes() const { return Threshold(budget_->pool_bytes() / 4, 64); }

// Answers that clients read slowly would otherwise fill the memory, and stop everybody's scans.
bool ScanRoom::MustSpill(Holder holder, bool lacks_memory, int files) const {
  if (!is_crowded() && !lacks_memory) return false;
  // The files are scarce too. The last ones are for answers that are too large for the memory.
  return files < SpillSpace::kFilesMax / 8 * (MayBorrowSlice(holder) ? 7 : 5);
}

Status ScanRoom::CheckAnswer(size_t bytes, size_t kept_bytes, bool has_spilled) const {
  if (bytes <= FitScansTo(*budget_, usual_).answer_bytes_max) return Status::Ok();
  // An answer that can't go to a file, as on a full disk, may borrow memory that is free.
  if (!has_spilled && bytes - std::min(bytes, kept_bytes) < budget_->SpareBytes())
    return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: the answer does not fit this member's memory limit of " +
              std::to_string(budget_->limit_bytes() >> 20) +
              " MiB; read in parts, with a limit, or give it more memory or free disk space"};
}

void ScanRoom::OnTooLarge(Holder holder, int64_t unix_time_s) {
  budget_->refusals().Note(Limit::kResponseMemory, holder.client);
  ++stats_.refused;
  stats_.last_too_large_s = unix_time_s;
}

Status ScanRoom::GiveUp(ScanId id) {
  Cancel(id);
  ++stats_.refused;
  return budget_->refusals().Refuse(Limit::kScans, budget_->Culprit(Culprit()));
}

}  // namespace raftkv::server
