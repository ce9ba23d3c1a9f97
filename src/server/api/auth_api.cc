#include "server/api/auth_api.h"

#include <openssl/rand.h>

#include <memory>
#include <string>
#include <utility>

#include "common/etcd_errors.h"

namespace raftkv::server {

void AuthApi::Submit(const rights::Change& change, const RequestContext& context,
                     Done<etcdserverpb::AuthStatusResponse> done) {
  const bool adds = change.has_user_add() || change.has_role_add() ||
                    change.has_user_grant_role() || change.has_role_grant_permission();
  path_->Admit({.rights_bytes = adds ? change.SpaceUsedLong() : 0}, change, context,
               std::move(done), [this](auto&&... call) {
                 path_->Submit(store::CommandType::kAuth, std::forward<decltype(call)>(call)...);
               });
}

template <typename Request, typename Response>
void AuthApi::ChangeWithPassword(Request* (rights::Change::*field)(), Request request,
                                 const RequestContext& context, Done<Response> done) {
  const std::string password = std::exchange(*request.mutable_password(), {});
  auto with_hash = [this, field, request, context,
                    done = std::move(done)](StatusOr<std::string> hash) {
    if (!hash.ok()) return done(hash.status(), {});
    rights::Change change;
    *(change.*field)() = request;
    (change.*field)()->set_hashedpassword(*std::move(hash));
    Change(change, context, done);
  };
  if (request.hashedpassword().empty()) {
    logins_->Hash(password, context.holder(), std::move(with_hash));
  } else {
    with_hash(DecodePasswordHash(request.hashedpassword()));
  }
}

// --- Authentication ---------------------------------------------------------------------------

void AuthApi::Enable(etcdserverpb::AuthEnableRequest /*request*/, const RequestContext& context,
                     Done<etcdserverpb::AuthEnableResponse> done) {
  constexpr int kKeyBytes = 32;
  rights::Change change;
  change.mutable_enable()->resize(kKeyBytes);
  if (RAND_bytes(reinterpret_cast<unsigned char*>(change.mutable_enable()->data()), kKeyBytes) != 1)
    return done({Code::kInternal, "raftkv: can't make a random key for tokens"}, {});
  Change(change, context, std::move(done));
}

void AuthApi::Disable(etcdserverpb::AuthDisableRequest /*request*/, const RequestContext& context,
                      Done<etcdserverpb::AuthDisableResponse> done) {
  rights::Change change;
  change.set_disable(true);
  Change(change, context, std::move(done));
}

StatusOr<etcdserverpb::AuthStatusResponse> AuthApi::Status(
    const etcdserverpb::AuthStatusRequest& /*request*/) const {
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  etcdserverpb::AuthStatusResponse response;
  response.set_enabled(state->enabled());
  response.set_authrevision(state->revision());
  return response;
}

// Catches up with the cluster first, so that a new password works on every member as soon as the
// change was confirmed.
void AuthApi::Authenticate(etcdserverpb::AuthenticateRequest request, const RequestContext& context,
                           Done<etcdserverpb::AuthenticateResponse> done) {
  if (raftkv::Status status = path_->CheckVoting(); !status.ok())
    return done(std::move(status), {});
  auto log_in = [this, holder = context.holder(), request = std::move(request),
                 done = std::move(done)](raftkv::Status confirmed) {
    if (!confirmed.ok()) return done(std::move(confirmed), {});
    readers_->Post([this, request, holder, done] { LogIn(request, holder, done); });
  };
  path_->Barrier(ReadNeeds::kRights, std::move(log_in), /*timeout=*/{}, context.holder());
}

void AuthApi::LogIn(const etcdserverpb::AuthenticateRequest& request, Holder holder,
                    const Done<etcdserverpb::AuthenticateResponse>& done) {
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  if (!state->enabled()) return done(ErrAuthNotEnabled(), {});
  logins_->LogIn(state, request.name(), request.password(), holder,
                 [this, done](StatusOr<std::string> token) {
                   if (!token.ok()) return done(token.status(), {});
                   etcdserverpb::AuthenticateResponse response;
                   path_->FillCurrentHeader(response.mutable_header());
                   response.set_token(*std::move(token));
                   done(raftkv::Status::Ok(), std::move(response));
                 });
}

// --- Users ------------------------------------------------------------------------------------

void AuthApi::UserAdd(etcdserverpb::AuthUserAddRequest request, const RequestContext& context,
                      Done<etcdserverpb::AuthUserAddResponse> done) {
  ChangeWithPassword(&rights::Change::mutable_user_add, std::move(request), context,
                     std::move(done));
}

void AuthApi::UserChangePassword(etcdserverpb::AuthUserChangePasswordRequest request,
                                 const RequestContext& context,
                                 Done<etcdserverpb::AuthUserChangePasswordResponse> done) {
  ChangeWithPassword(&rights::Change::mutable_user_change_password, std::move(request), context,
                     std::move(done));
}

StatusOr<etcdserverpb::AuthUserGetResponse> AuthApi::UserGet(
    const etcdserverpb::AuthUserGetRequest& request) const {
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  const store::User* user = state->FindUser(request.name());
  if (user == nullptr) return ErrUserNotFound();
  etcdserverpb::AuthUserGetResponse response;
  response.mutable_roles()->Assign(user->roles.begin(), user->roles.end());
  return response;
}

StatusOr<etcdserverpb::AuthUserListResponse> AuthApi::UserList(
    const etcdserverpb::AuthUserListRequest& /*request*/) const {
  etcdserverpb::AuthUserListResponse response;
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  for (const auto& [name, user] : state->users()) response.add_users(name);
  return response;
}

// --- Roles ------------------------------------------------------------------------------------

StatusOr<etcdserverpb::AuthRoleGetResponse> AuthApi::RoleGet(
    const etcdserverpb::AuthRoleGetRequest& request) const {
  etcdserverpb::AuthRoleGetResponse response;
  if (request.role() == store::kRootRole) {
    authpb::Permission* everything = response.add_perm();
    everything->set_permtype(authpb::Permission::READWRITE);
    everything->set_range_end(std::string(1, '\0'));
    return response;
  }
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  const auto role = state->roles().find(request.role());
  if (role == state->roles().end()) return ErrRoleNotFound();
  for (const auto& [range, type] : *role->second) {
    authpb::Permission* permission = response.add_perm();
    permission->set_permtype(type);
    permission->set_key(range.first);
    permission->set_range_end(range.second);
  }
  return response;
}

StatusOr<etcdserverpb::AuthRoleListResponse> AuthApi::RoleList(
    const etcdserverpb::AuthRoleListRequest& /*request*/) const {
  etcdserverpb::AuthRoleListResponse response;
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  for (const auto& [name, role] : state->roles()) response.add_roles(name);
  return response;
}

}  // namespace raftkv::server
