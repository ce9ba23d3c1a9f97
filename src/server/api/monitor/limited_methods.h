// Says which methods count towards a client's rate limit, and whose calls they are.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "server/activity/rate_limiter.h"
#include "server/api/gate.h"
#include "server/api/methods.h"

namespace raftkv::server {

inline RateLimiter::FindUser UserFinder(const Gate* gate) {
  return [gate](const Credentials& credentials) {
    RequestContext context;
    context.credentials = credentials;
    gate->Recognize(&context);
    return context.caller ? context.caller->user : std::string();
  };
}

// Left out are the calls whose delay would end a lease or hold up others, probes, logins, and the
// operator's commands. So a limit on the operator's own address can be removed again.
inline Methods WithRateLimits(Methods methods, RateLimiter* limiter) {
  constexpr std::string_view kLimited[] = {"/etcdserverpb.KV/Range",
                                           "/etcdserverpb.KV/RangeStream",
                                           "/etcdserverpb.KV/Put",
                                           "/etcdserverpb.KV/DeleteRange",
                                           "/etcdserverpb.KV/Txn",
                                           "/etcdserverpb.Watch/Watch",
                                           "/etcdserverpb.Lease/LeaseGrant",
                                           "/etcdserverpb.Lease/LeaseTimeToLive",
                                           "/etcdserverpb.Lease/LeaseLeases",
                                           "/v3lockpb.Lock/Lock",
                                           "/v3electionpb.Election/Campaign",
                                           "/v3electionpb.Election/Proclaim",
                                           "/v3electionpb.Election/Leader",
                                           "/v3electionpb.Election/Observe"};
  for (Method& method : methods) {
    if (std::ranges::count(kLimited, method.path) > 0) method.limiter = limiter;
  }
  return methods;
}

}  // namespace raftkv::server
