// Says which requests add to the state that members keep in memory: leases, users and roles. Only the
// member that receives a request decides.
#pragma once

#include <concepts>

#include "revisions.pb.h"
#include "rpc.pb.h"
#include "server/admission/admission.h"

namespace raftkv::server {

template <typename Request, typename... Requests>
constexpr bool kIsOneOf = (std::same_as<Request, Requests> || ...);

template <typename Request>
Status AdmitGrowth(const Request& request, const auto& context, Admission* admission) {
  namespace pb = etcdserverpb;
  if constexpr (kIsOneOf<Request, pb::LeaseGrantRequest>) {
    return admission->AdmitLeases(1, context.holder());
  } else if constexpr (kIsOneOf<Request, raftkvpb::CopyRequest>) {
    return admission->AdmitLeases(request.leases().size(), context.holder());
  } else if constexpr (kIsOneOf<Request, pb::AuthUserAddRequest, pb::AuthRoleAddRequest,
                                pb::AuthUserGrantRoleRequest, pb::AuthRoleGrantPermissionRequest>) {
    return admission->AdmitRights(request.SpaceUsedLong(), context.holder());
  } else {
    return Status::Ok();
  }
}

}  // namespace raftkv::server
