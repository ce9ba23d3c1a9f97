#include "tools/ctl/migrate/lease_mirror.h"

#include "tools/ctl/migrate/own_leases.h"

namespace raftkv::tools::ctl {

Status LeaseMirror::Adopt() {
  RAFTKV_ASSIGN_OR_RETURN(ttls_, renewer_.KeepAll());
  return Status::Ok();
}

Status LeaseMirror::Add(int64_t id) {
  if (checked_.contains(id)) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(Mirror(id, /*is_needed=*/true));
  checked_.insert(id);
  return Status::Ok();
}

void LeaseMirror::Forget(int64_t id) {
  renewer_.Drop(id);
  ttls_.erase(id);
  checked_.erase(id);
  unequal_.erase(id);
}

// `is_needed`: the copy must have the lease afterwards, even if it has ended at the original.
Status LeaseMirror::Mirror(int64_t id, bool is_needed) {
  RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, original_->GrantedTtl(id));
  const bool has_ended = ttl <= 0;
  if (ttls_.contains(id) && ttls_[id] != ttl && !(has_ended && is_needed)) {
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> keys, copy_->KeysOfLease(id));
    if (keys.empty()) {
      Forget(id);
      RAFTKV_RETURN_IF_ERROR(copy_->Revoke(id));
    }
  }
  if (!ttls_.contains(id)) {
    if (has_ended && !is_needed) return Status::Ok();
    ttls_[id] = has_ended ? ended_ttl_s_ : ttl;
    RAFTKV_RETURN_IF_ERROR(copy_->Grant(id, ttls_[id]));
    renewer_.Keep(id);
  }
  unequal_.erase(id);
  if (ttls_[id] != ttl) unequal_.insert(id);
  return Status::Ok();
}

Status LeaseMirror::Update() {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<int64_t> listed, ListClientLeases(original_));
  // Only the leases that one side lacks, or whose TTLs differ, cost a call.
  std::set<int64_t> differing(listed.begin(), listed.end());
  for (const auto& [id, ttl] : ttls_) {
    if (differing.erase(id) == 0 || unequal_.contains(id)) differing.insert(id);
  }
  for (const int64_t id : differing) RAFTKV_RETURN_IF_ERROR(Mirror(id, /*is_needed=*/false));
  return Status::Ok();
}

std::vector<int64_t> LeaseMirror::TakeLost() {
  std::vector<int64_t> lost = renewer_.TakeLost();
  for (const int64_t id : lost) Forget(id);
  return lost;
}

}  // namespace raftkv::tools::ctl
