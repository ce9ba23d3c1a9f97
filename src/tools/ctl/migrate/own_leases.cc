#include "tools/ctl/migrate/own_leases.h"

#include <algorithm>
#include <random>
#include <utility>

namespace raftkv::tools::ctl {
namespace {

// A reserved id is "raftk", then a bit that tells a marker from a lock, and then 23 free bits.
constexpr int64_t kFreeIdBits = 0x7fffff;
constexpr int64_t kFirstLockId = 0x726166746b000000;
constexpr int64_t kFirstMarkerId = kFirstLockId + kFreeIdBits + 1;
constexpr int64_t kLockTtlS = 3;
constexpr int64_t kMarkerTtlS = int64_t{10} * 365 * 24 * 3600;

bool IsLockId(int64_t id) { return (id & ~kFreeIdBits) == kFirstLockId; }

int64_t MarkerId(uint64_t cluster) {
  return kFirstMarkerId + static_cast<int64_t>(cluster & kFreeIdBits);
}

}  // namespace

bool IsReservedLease(int64_t id) { return IsLockId(id) || (id & ~kFreeIdBits) == kFirstMarkerId; }

StatusOr<std::vector<int64_t>> ListClientLeases(Side* side) {
  RAFTKV_ASSIGN_OR_RETURN(std::vector<int64_t> ids, side->ListLeases());
  std::erase_if(ids, IsReservedLease);
  return ids;
}

Status SetWayBackMarker(Side* old_side, uint64_t cluster) {
  return old_side->Grant(MarkerId(cluster), kMarkerTtlS);
}

StatusOr<bool> HasWayBackMarker(Side* old_side, uint64_t cluster) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<int64_t> ids, old_side->ListLeases());
  return std::ranges::count(ids, MarkerId(cluster)) > 0;
}

Status RemoveWayBackMarker(Side* old_side, uint64_t cluster) {
  return old_side->Revoke(MarkerId(cluster));
}

bool WriterLock::IsHeld() {
  if (!renewer_.TakeLost().empty()) id_ = 0;
  return id_ != 0;
}

// Each process grants its lease first and looks for others afterwards, so two can't both see none.
Status WriterLock::Acquire() {
  constexpr int kAttemptsMax = 60;
  std::random_device random;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    id_ = kFirstLockId + (random() & kFreeIdBits);
    RAFTKV_RETURN_IF_ERROR(side_->Grant(id_, kLockTtlS));
    renewer_.Keep(id_);
    RAFTKV_ASSIGN_OR_RETURN(const bool has_rival, HasRival());
    if (!has_rival) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(Release());
    if (attempt == 0)
      *out_ << "waiting for the lock of an earlier 'migrate' to expire" << std::endl;
    std::this_thread::sleep_for(std::chrono::milliseconds(200 + random() % 100));
  }
  return {Code::kAlreadyExists, "another 'migrate' keeps the source current; only one may run"};
}

Status WriterLock::Release() {
  if (id_ == 0) return Status::Ok();
  renewer_.Drop(id_);
  return side_->Revoke(std::exchange(id_, 0));
}

StatusOr<bool> WriterLock::HasRival() {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<int64_t> ids, side_->ListLeases());
  return std::ranges::any_of(ids, [this](int64_t id) { return IsLockId(id) && id != id_; });
}

}  // namespace raftkv::tools::ctl
