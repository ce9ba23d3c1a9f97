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
#include "server/api/admission/lease_room.h"
#include "server/api/call_rights.h"
#include "server/api/request_context.h"

namespace raftkv::server {

// What a lease takes in a LeaseKeeper. Followers count it too, because each may have to lead.
inline constexpr uint64_t kLeaseMemoryBytes = 64;

// Says where a request's growth is counted, and for whom.
struct Growth {
  MemoryBudget* budget;
  LeaseRoom* leases;
  const RequestContext& context;
};

inline Status AdmitLeases(uint64_t leases, const Growth& growth) {
  if (leases == 0 ||
      growth.leases->Take(growth.context.holder().client, leases * kLeaseMemoryBytes))
    return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more leases; revoke some, let keys "
          "share a lease, or give it more memory"};
}

inline Status AdmitGrowth(const google::protobuf::Message& /*request*/, const Growth& /*growth*/) {
  return Status::Ok();
}

inline Status AdmitGrowth(const etcdserverpb::LeaseGrantRequest& /*request*/,
                          const Growth& growth) {
  return AdmitLeases(1, growth);
}

inline Status AdmitGrowth(const raftkvpb::CopyRequest& request, const Growth& growth) {
  return AdmitLeases(request.leases().size(), growth);
}

template <typename Request>
  requires kIsOneOf<Request, etcdserverpb::AuthUserAddRequest, etcdserverpb::AuthRoleAddRequest,
                    etcdserverpb::AuthUserGrantRoleRequest,
                    etcdserverpb::AuthRoleGrantPermissionRequest>
Status AdmitGrowth(const Request& request, const Growth& growth) {
  if (growth.budget->Take(MemoryBudget::kUsers, request.SpaceUsedLong())) return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member's memory limit has no room for more users, roles or permissions; "
          "delete some, or give it more memory"};
}

}  // namespace raftkv::server
