// Says what a user without the role root may learn about the growth of the data.
#pragma once

#include "monitor.pb.h"
#include "server/api/monitor/activity_rights.h"

namespace raftkv::server {

template <>
struct Right<raftkvpb::GrowthRequest> : AnyUser {};

// Every user can see the size of the data, but the causes name keys.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          raftkvpb::GrowthResponse* response) {
  if (caller == nullptr) return ErrPermissionDenied();
  if (!MayReadPrefix(*caller, response->cause().prefix())) response->clear_cause();
  if (!MayReadPrefix(*caller, response->live_cause().prefix())) response->clear_live_cause();
  return Status::Ok();
}

}  // namespace raftkv::server
