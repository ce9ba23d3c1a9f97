// Says which calls a member still serves while it is stuck or cut off, and how it refuses the others.
#pragma once

#include <concepts>

#include "activity.pb.h"
#include "monitor.pb.h"
#include "revisions.pb.h"
#include "server/api/request_context.h"
#include "server/health/health.h"
#include "store/validate.h"

namespace raftkv::server {

template <typename Request, typename... Requests>
constexpr bool kIsOneOf = (std::same_as<Request, Requests> || ...);

inline bool SendsAway(Health health, const RequestContext& context) {
  return health.misses_changes() && context.queue_step != QueueStep::kLeave;
}

// Returns whether a request is answered from the member's own data, however old that is.
template <typename Request>
bool NeedsOnlyOwnData(const Request& request) {
  if constexpr (kIsOneOf<Request, etcdserverpb::RangeRequest>) {
    return request.serializable();
  } else if constexpr (kIsOneOf<Request, etcdserverpb::TxnRequest>) {
    return store::IsReadOnly(request) && store::IsSerializable(request);
  } else if constexpr (kIsOneOf<Request, etcdserverpb::MemberListRequest>) {
    return !request.linearizable();
  } else {
    return kIsOneOf<Request, etcdserverpb::HashRequest, etcdserverpb::HashKVRequest,
                    etcdserverpb::DefragmentRequest, raftkvpb::SpaceRequest,
                    raftkvpb::GrowthRequest, raftkvpb::ParseTimeRequest>;
  }
}

// Decides for the methods whose row in call_table.cc lacks kWhileStuck.
template <typename Request>
bool IsServedWhileStuck(const Request& request, Health health) {
  return health.cause != HealthCause::kReadsHang && NeedsOnlyOwnData(request);
}

// Use it only for a call of which nothing was done. etcd's Go client sends a read to the next member
// after any UNAVAILABLE, but a write only after this exact text, which to it means "never sent".
inline Status RefusalWhileStuck(Health health, bool changes, const RequestContext& context) {
  if (!changes || !context.is_grpc) return ErrorFor(health);
  return {Code::kUnavailable, "there is no connection available"};
}

}  // namespace raftkv::server
