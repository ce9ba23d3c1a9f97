// Admits the requests that add to the state which members keep in memory: leases, users and roles.
//
// Only the member that receives a request decides. It counts the request's growth at once, and
// node/memory_keeper.h soon replaces the count by the size of the applied state.
#pragma once

#include <cstdint>

#include "common/machine/memory_budget.h"
#include "common/status.h"
#include "revisions.pb.h"
#include "rpc.pb.h"
#include "server/api/call_rights.h"

namespace raftkv::server {

// What a lease takes in a LeaseKeeper. Followers count it too, because each may have to lead.
inline constexpr uint64_t kLeaseMemoryBytes = 64;

inline Status AdmitLeases(uint64_t leases, MemoryBudget* budget) {
  if (leases == 0 || budget->Take(MemoryBudget::kLeases, leases * kLeaseMemoryBytes))
    return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more leases; revoke some, let keys "
          "share a lease, or give it more memory"};
}

inline Status AdmitGrowth(const google::protobuf::Message& /*request*/, MemoryBudget* /*budget*/) {
  return Status::Ok();
}

inline Status AdmitGrowth(const etcdserverpb::LeaseGrantRequest& /*request*/,
                          MemoryBudget* budget) {
  return AdmitLeases(1, budget);
}

inline Status AdmitGrowth(const raftkvpb::CopyRequest& request, MemoryBudget* budget) {
  return AdmitLeases(request.leases().size(), budget);
}

template <typename Request>
  requires kIsOneOf<Request, etcdserverpb::AuthUserAddRequest, etcdserverpb::AuthRoleAddRequest,
                    etcdserverpb::AuthUserGrantRoleRequest,
                    etcdserverpb::AuthRoleGrantPermissionRequest>
Status AdmitGrowth(const Request& request, MemoryBudget* budget) {
  if (budget->Take(MemoryBudget::kUsers, request.SpaceUsedLong())) return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more users, roles or permissions; "
          "delete some, or give it more memory"};
}

}  // namespace raftkv::server
