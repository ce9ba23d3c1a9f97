// Serves etcd's Auth service: users, roles and their rights, and logins.
#pragma once

#include <type_traits>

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
  StatusOr<etcdserverpb::AuthStatusResponse> Status(
      const etcdserverpb::AuthStatusRequest& request) const;
  void Authenticate(etcdserverpb::AuthenticateRequest request, const RequestContext& context,
                    Done<etcdserverpb::AuthenticateResponse> done);

  void UserAdd(etcdserverpb::AuthUserAddRequest request, const RequestContext& context,
               Done<etcdserverpb::AuthUserAddResponse> done);
  StatusOr<etcdserverpb::AuthUserGetResponse> UserGet(
      const etcdserverpb::AuthUserGetRequest& request) const;
  StatusOr<etcdserverpb::AuthUserListResponse> UserList(
      const etcdserverpb::AuthUserListRequest& request) const;
  void UserChangePassword(etcdserverpb::AuthUserChangePasswordRequest request,
                          const RequestContext& context,
                          Done<etcdserverpb::AuthUserChangePasswordResponse> done);

  StatusOr<etcdserverpb::AuthRoleGetResponse> RoleGet(
      const etcdserverpb::AuthRoleGetRequest& request) const;
  StatusOr<etcdserverpb::AuthRoleListResponse> RoleList(
      const etcdserverpb::AuthRoleListRequest& request) const;

  // Serves a call whose request, as it is, becomes the field `kField` of the change.
  template <auto kField, typename Response>
  void Forward(
      std::remove_pointer_t<std::invoke_result_t<decltype(kField), rights::Change>> request,
      const RequestContext& context, Done<Response> done) {
    rights::Change change;
    (change.*kField)()->Swap(&request);
    Change(change, context, std::move(done));
  }

 private:
  // Changes users or roles through the log.
  void Submit(const rights::Change& change, const RequestContext& context,
              Done<etcdserverpb::AuthStatusResponse> done);
  // Does the same, and answers with the header in a Response.
  template <typename Response>
  void Change(const rights::Change& change, const RequestContext& context, Done<Response> done) {
    Submit(change, context, [done = std::move(done)](raftkv::Status status, auto&& answer) {
      Response response;
      *response.mutable_header() = std::move(*answer.mutable_header());
      done(std::move(status), std::move(response));
    });
  }
  // Makes the change whose `field` is `request`, with a hash in place of its password. If the client has
  // sent a hash, that is decoded and used instead.
  template <typename Request, typename Response>
  void ChangeWithPassword(Request* (rights::Change::*field)(), Request request,
                          const RequestContext& context, Done<Response> done);
  void LogIn(const etcdserverpb::AuthenticateRequest& request, Holder holder,
             const Done<etcdserverpb::AuthenticateResponse>& done);

  RequestPath* const path_;
  const store::KvStore* const store_;
  Logins* const logins_;
  WorkerPool* const readers_;
};

}  // namespace raftkv::server
