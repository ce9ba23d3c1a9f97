// Says what a user without the role root may learn from the Monitor service.
#pragma once

#include "monitor.pb.h"
#include "server/api/monitor/activity_rights.h"

namespace raftkv::server {

// Only root learns who holds a limit.
inline Status LimitAnswer(const NonRootUser* /*caller*/, const store::KvStore& /*store*/,
                          raftkvpb::ReportResponse* report) {
  for (raftkvpb::LimitRefusals& limit : *report->mutable_refusals()) limit.clear_holder();
  return Status::Ok();
}

inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& store,
                          raftkvpb::OverviewResponse* overview) {
  for (raftkvpb::MemberOverview& member : *overview->mutable_members()) {
    if (member.has_report())
      RAFTKV_RETURN_IF_ERROR(LimitAnswer(caller, store, member.mutable_report()));
  }
  return Status::Ok();
}

// Every user can see the size of the data, but the causes name keys.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          raftkvpb::GrowthResponse* response) {
  if (caller == nullptr) return ErrPermissionDenied();
  if (!MayReadPrefix(*caller, response->cause().prefix())) response->clear_cause();
  if (!MayReadPrefix(*caller, response->live_cause().prefix())) response->clear_live_cause();
  return Status::Ok();
}

}  // namespace raftkv::server
