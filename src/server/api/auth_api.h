// Serves etcd's Auth service: users, roles and their rights, and logins.
#pragma once

#include "rights.pb.h"
#include "rpc.pb.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/auth/logins.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class AuthApi {
 public:
  // Keeps the pointers, which must outlive this object. `readers` runs work that would take too
  // long for the event loop.
  AuthApi(RequestPath* path, const store::KvStore* store, Logins* logins, WorkerPool* readers)
      : path_(path), store_(store), logins_(logins), readers_(readers) {}

  void Enable(etcdserverpb::AuthEnableRequest request, const RequestContext& context,
              Done<etcdserverpb::AuthEnableResponse> done);
  void Disable(etcdserverpb::AuthDisableRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthDisableResponse> done);
  void Status(etcdserverpb::AuthStatusRequest request, const RequestContext& context,
              Done<etcdserverpb::AuthStatusResponse> done);
  void Authenticate(etcdserverpb::AuthenticateRequest request, const RequestContext& context,
                    Done<etcdserverpb::AuthenticateResponse> done);

  void UserAdd(etcdserverpb::AuthUserAddRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthUserAddResponse> done);
  void UserGet(etcdserverpb::AuthUserGetRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthUserGetResponse> done);
  void UserList(etcdserverpb::AuthUserListRequest request, const RequestContext& context,
                Done<etcdserverpb::AuthUserListResponse> done);
  void UserDelete(etcdserverpb::AuthUserDeleteRequest request, const RequestContext& context,
                  Done<etcdserverpb::AuthUserDeleteResponse> done);
  void UserChangePassword(etcdserverpb::AuthUserChangePasswordRequest request,
                          const RequestContext& context,
                          Done<etcdserverpb::AuthUserChangePasswordResponse> done);
  void UserGrantRole(etcdserverpb::AuthUserGrantRoleRequest request, const RequestContext& context,
                     Done<etcdserverpb::AuthUserGrantRoleResponse> done);
  void UserRevokeRole(etcdserverpb::AuthUserRevokeRoleRequest request,
                      const RequestContext& context,
                      Done<etcdserverpb::AuthUserRevokeRoleResponse> done);

  void RoleAdd(etcdserverpb::AuthRoleAddRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthRoleAddResponse> done);
  void RoleGet(etcdserverpb::AuthRoleGetRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthRoleGetResponse> done);
  void RoleList(etcdserverpb::AuthRoleListRequest request, const RequestContext& context,
                Done<etcdserverpb::AuthRoleListResponse> done);
  void RoleDelete(etcdserverpb::AuthRoleDeleteRequest request, const RequestContext& context,
                  Done<etcdserverpb::AuthRoleDeleteResponse> done);
  void RoleGrantPermission(etcdserverpb::AuthRoleGrantPermissionRequest request,
                           const RequestContext& context,
                           Done<etcdserverpb::AuthRoleGrantPermissionResponse> done);
  void RoleRevokePermission(etcdserverpb::AuthRoleRevokePermissionRequest request,
                            const RequestContext& context,
                            Done<etcdserverpb::AuthRoleRevokePermissionResponse> done);

 private:
  // Changes users or roles through the log.
  template <typename Response>
  void Change(const rights::Change& change, const RequestContext& context, Done<Response> done);
  // Writes the hash of `password` to `hash`, which is a field of `change`, and then makes the
  // change. If the client has sent a hash in that field, it is decoded and used instead.
  template <typename Response>
  void ChangeWithPassword(std::shared_ptr<rights::Change> change, const std::string& password,
                          std::string* hash, const RequestContext& context, Done<Response> done);
  void LogIn(const etcdserverpb::AuthenticateRequest& request, Holder holder,
             const Done<etcdserverpb::AuthenticateResponse>& done);
  // Answers from a state that is at least as new as the call.
  template <typename Response>
  void Read(std::function<raftkv::Status(const store::AuthState&, Response*)> read,
            Done<Response> done);

  RequestPath* const path_;
  const store::KvStore* const store_;
  Logins* const logins_;
  WorkerPool* const readers_;
};

}  // namespace raftkv::server
