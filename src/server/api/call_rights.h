// Says who may call which method while authentication is on. The rules are etcd's.
//
// Every method needs an entry for its request here, or gate.h does not compile.
#pragma once

#include <concepts>
#include <string_view>

#include "activity.pb.h"
#include "cluster.pb.h"
#include "common/etcd_errors.h"
#include "common/status.h"
#include "election.pb.h"
#include "lock.pb.h"
#include "monitor.pb.h"
#include "recovery.pb.h"
#include "revisions.pb.h"
#include "rpc.pb.h"
#include "store/rights/auth_state.h"
#include "store/rights/authorize.h"

namespace raftkv::server {

// Identifies a caller who is logged in and does not have the role root.
struct NonRootUser {
  std::string_view name;
  const store::User& user;
};

// --- The kinds of right -----------------------------------------------------------------------

// Lets anyone make the call, without logging in.
struct Anybody {
  static constexpr bool kNeedsUser = false;
  static Status Check(const NonRootUser& /*caller*/, const google::protobuf::Message& /*request*/) {
    return Status::Ok();
  }
  static Status NoSuchUser() { return Status::Ok(); }
};

// Lets every user make the call. Rights to keys are checked elsewhere: in the further calls that
// are made for the user, when the command is applied, or by LimitAnswer.
struct AnyUser {
  static constexpr bool kNeedsUser = true;
  static Status Check(const NonRootUser& /*caller*/, const google::protobuf::Message& /*request*/) {
    return Status::Ok();
  }
  static Status NoSuchUser() { return ErrPermissionDenied(); }
};

// Lets only users with the role root make the call.
struct RootOnly {
  static constexpr bool kNeedsUser = true;
  static Status Check(const NonRootUser& /*caller*/, const google::protobuf::Message& /*request*/) {
    return ErrPermissionDenied();
  }
  static Status NoSuchUser() { return ErrUserNotFound(); }
};

// Allows the call if the user has rights to the keys in the request.
struct ByKeys {
  static constexpr bool kNeedsUser = true;
  template <typename Request>
  static Status Check(const NonRootUser& caller, const Request& request) {
    return store::Authorize(*caller.user.rights, request);
  }
  static Status NoSuchUser() { return ErrPermissionDenied(); }
};

// --- The table --------------------------------------------------------------------------------

template <typename Request>
struct Right;

template <>
struct Right<etcdserverpb::RangeRequest> : ByKeys {};
template <>
struct Right<etcdserverpb::PutRequest> : ByKeys {};
template <>
struct Right<etcdserverpb::DeleteRangeRequest> : ByKeys {};
template <>
struct Right<etcdserverpb::TxnRequest> : ByKeys {};
template <>
struct Right<etcdserverpb::WatchCreateRequest> : ByKeys {};
template <>
struct Right<etcdserverpb::CompactionRequest> : RootOnly {};

template <>
struct Right<etcdserverpb::LeaseGrantRequest> : AnyUser {};
template <>
struct Right<etcdserverpb::LeaseRevokeRequest> : AnyUser {};
template <>
struct Right<etcdserverpb::LeaseKeepAliveRequest> : AnyUser {};
template <>
struct Right<etcdserverpb::LeaseTimeToLiveRequest> : AnyUser {};
template <>
struct Right<etcdserverpb::LeaseLeasesRequest> : AnyUser {};

template <>
struct Right<v3lockpb::LockRequest> : AnyUser {};
template <>
struct Right<v3lockpb::UnlockRequest> : AnyUser {};
template <>
struct Right<v3electionpb::CampaignRequest> : AnyUser {};
template <>
struct Right<v3electionpb::ProclaimRequest> : AnyUser {};
template <>
struct Right<v3electionpb::LeaderRequest> : AnyUser {};
template <>
struct Right<v3electionpb::ResignRequest> : AnyUser {};

// Lets anyone list the members, because old versions of Patroni ask for the members before they log
// in. LimitAnswer then leaves out most of the answer.
template <>
struct Right<etcdserverpb::MemberListRequest> : Anybody {};
template <>
struct Right<etcdserverpb::MemberAddRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::MemberRemoveRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::MemberUpdateRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::MemberPromoteRequest> : RootOnly {};

template <>
struct Right<etcdserverpb::StatusRequest> : AnyUser {};
template <>
struct Right<etcdserverpb::AlarmRequest> : RootOnly {
  static Status Check(const NonRootUser& /*caller*/, const etcdserverpb::AlarmRequest& request) {
    const bool only_asks = request.action() == etcdserverpb::AlarmRequest::GET;
    return only_asks ? Status::Ok() : ErrPermissionDenied();
  }
};
template <>
struct Right<etcdserverpb::MoveLeaderRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::DefragmentRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::HashRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::HashKVRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::SnapshotRequest> : RootOnly {};

template <>
struct Right<etcdserverpb::AuthStatusRequest> : Anybody {};
template <>
struct Right<etcdserverpb::AuthenticateRequest> : Anybody {};
template <>
struct Right<etcdserverpb::AuthEnableRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthDisableRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserAddRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserGetRequest> : RootOnly {
  static Status Check(const NonRootUser& caller, const etcdserverpb::AuthUserGetRequest& request) {
    return request.name() == caller.name ? Status::Ok() : ErrPermissionDenied();
  }
};
template <>
struct Right<etcdserverpb::AuthUserListRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserDeleteRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserChangePasswordRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserGrantRoleRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthUserRevokeRoleRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthRoleAddRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthRoleGetRequest> : RootOnly {
  static Status Check(const NonRootUser& caller, const etcdserverpb::AuthRoleGetRequest& request) {
    return caller.user.roles.contains(request.role()) ? Status::Ok() : ErrPermissionDenied();
  }
};
template <>
struct Right<etcdserverpb::AuthRoleListRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthRoleDeleteRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthRoleGrantPermissionRequest> : RootOnly {};
template <>
struct Right<etcdserverpb::AuthRoleRevokePermissionRequest> : RootOnly {};

template <>
struct Right<raftkvpb::ReportRequest> : AnyUser {};
template <>
struct Right<raftkvpb::OverviewRequest> : AnyUser {};
template <>
struct Right<raftkvpb::LogRequest> : RootOnly {};
template <>
struct Right<raftkvpb::RaiseRequest> : RootOnly {};
template <>
struct Right<raftkvpb::CopyRequest> : RootOnly {};
template <>
struct Right<raftkvpb::ProtectCopyRequest> : RootOnly {};
template <>
struct Right<raftkvpb::AtRequest> : AnyUser {};
template <>
struct Right<raftkvpb::TimesRequest> : AnyUser {};
template <>
struct Right<raftkvpb::HealRequest> : RootOnly {};
template <>
struct Right<raftkvpb::BackUpRequest> : RootOnly {};
template <>
struct Right<raftkvpb::SiteChange> : RootOnly {};
template <>
struct Right<raftkvpb::FinalizeRequest> : RootOnly {};

// --- How recent the rights must be ------------------------------------------------------------

template <typename Request, typename... Requests>
constexpr bool kIsOneOf = (std::same_as<Request, Requests> || ...);

// Says whether the member must catch up with the cluster before it checks a call. These calls
// change the cluster, but have no command that is checked when it is applied.
template <typename Request>
constexpr bool kNeedsLatestRights =
    kIsOneOf<Request, etcdserverpb::MemberAddRequest, etcdserverpb::MemberRemoveRequest,
             etcdserverpb::MemberUpdateRequest, etcdserverpb::MemberPromoteRequest,
             etcdserverpb::MoveLeaderRequest, raftkvpb::HealRequest, raftkvpb::SiteChange,
             raftkvpb::FinalizeRequest>;

// Says whether a call only reports how members are doing. Operators need these calls most while a
// member catches up, so the member checks them against whatever rights it knows.
template <typename Request>
constexpr bool kTellsOnlyStatus = kIsOneOf<Request, etcdserverpb::StatusRequest,
                                           raftkvpb::ReportRequest, raftkvpb::OverviewRequest>;

// Says whether a call waits until a starting member has replayed its log. The others must be able to
// show why that takes long.
template <typename Request>
constexpr bool kWaitsForReplay =
    !kIsOneOf<Request, raftkvpb::ReportRequest, raftkvpb::OverviewRequest, raftkvpb::LogRequest,
              raftkvpb::RecentRequest>;

}  // namespace raftkv::server
