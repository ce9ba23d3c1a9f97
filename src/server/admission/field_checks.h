// Refuses requests with a field that would otherwise be ignored or misread.
//
// Only the member that receives a request from a client runs these checks. Logs may hold such
// requests from earlier versions. So neither store::ValidateCommand nor
// the code that applies entries may refuse them.
#pragma once

#include <vector>

#include "common/status.h"
#include "revisions.pb.h"
#include "rpc.pb.h"

namespace raftkv::server {

// Each function returns OK, or kInvalidArgument with the name of the field.

Status CheckFields(const etcdserverpb::TxnRequest& request);
Status CheckFields(const etcdserverpb::WatchCreateRequest& request);
Status CheckFields(const etcdserverpb::AuthUserAddRequest& request);
Status CheckFields(const etcdserverpb::AuthUserChangePasswordRequest& request);
Status CheckFields(const raftkvpb::TimesRequest& request);
// Earlier versions stored alarms of unknown types. Those in `raised` can still be deactivated.
Status CheckFields(const etcdserverpb::AlarmRequest& request,
                   const std::vector<etcdserverpb::AlarmMember>& raised);

// Returns whether a request for the list of alarms asks for this one. The type NONE stands for all
// types, and the member 0 for all members.
bool AsksForAlarm(const etcdserverpb::AlarmRequest& request,
                  const etcdserverpb::AlarmMember& alarm);

}  // namespace raftkv::server
