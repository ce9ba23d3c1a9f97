#include "tools/ctl/migrate/late_leases.h"

#include <utility>

#include "tools/ctl/migrate/own_leases.h"

namespace raftkv::tools::ctl {

Status LateLeases::Learn(const etcd::Database& snapshot) {
  return snapshot.ForEachLease([this](const etcd::pb::Lease& lease) {
    if (!IsReservedLease(lease.id())) ttls_[lease.id()] = lease.ttl();
    return Status::Ok();
  });
}

void LateLeases::Note(int64_t id) {
  // A known id is asked for too, because a client may have reused it with another TTL.
  if (id != 0) noted_.insert(id);
}

Status LateLeases::Refresh() {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<int64_t> listed, ListClientLeases(source_));
  std::map<int64_t, int64_t> ttls;
  for (const int64_t id : listed) {
    if (auto known = ttls_.extract(id)) ttls.insert(std::move(known));
    if (!ttls.contains(id)) noted_.insert(id);
  }
  // etcd's list may be stale, but the leader answers for a single lease.
  for (const auto& [id, ttl] : std::exchange(ttls_, std::move(ttls))) noted_.insert(id);
  for (const int64_t id : std::exchange(noted_, {})) {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, source_->GrantedTtl(id));
    if (ttl > 0) ttls_[id] = ttl;
  }
  return Status::Ok();
}

StatusOr<std::map<int64_t, int64_t>> LateLeases::Complete() {
  for (const int64_t id : std::exchange(noted_, {})) {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, source_->GrantedTtl(id));
    // If it has ended since, its keys may still be in the copy, and must end there too.
    ttls_[id] = ttl > 0 ? ttl : 1;
  }
  return ttls_;
}

}  // namespace raftkv::tools::ctl
