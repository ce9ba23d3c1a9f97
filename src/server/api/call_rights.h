// Defines the rights that a call can need while authentication is on. call_table.cc gives each call one.
// The rules are etcd's.
#pragma once

#include <concepts>
#include <string_view>

#include "common/etcd_errors.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "store/rights/auth_state.h"
#include "store/rights/authorize.h"

namespace raftkv::server {

// Identifies a caller who is logged in and does not have the role root.
struct NonRootUser {
  std::string_view name;
  const store::User& user;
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

// Lets anyone make the call, without logging in.
struct Anybody : AnyUser {
  static constexpr bool kNeedsUser = false;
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
struct ByKeys : AnyUser {
  template <typename Request>
  static Status Check(const NonRootUser& caller, const Request& request) {
    return store::Authorize(*caller.user.rights, request);
  }
};

// Lets every user list the alarms, and only root change them.
struct AlarmRight : RootOnly {
  static Status Check(const NonRootUser& /*caller*/, const etcdserverpb::AlarmRequest& request) {
    const bool only_asks = request.action() == etcdserverpb::AlarmRequest::GET;
    return only_asks ? Status::Ok() : ErrPermissionDenied();
  }
};

struct OwnUser : RootOnly {
  static Status Check(const NonRootUser& caller, const etcdserverpb::AuthUserGetRequest& request) {
    return request.name() == caller.name ? Status::Ok() : ErrPermissionDenied();
  }
};

struct OwnRole : RootOnly {
  static Status Check(const NonRootUser& caller, const etcdserverpb::AuthRoleGetRequest& request) {
    return caller.user.roles.contains(request.role()) ? Status::Ok() : ErrPermissionDenied();
  }
};

}  // namespace raftkv::server
