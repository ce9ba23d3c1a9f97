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

template <typename Response>
void AuthApi::ChangeWithPassword(std::shared_ptr<rights::Change> change,
                                 const std::string& password, std::string* hash,
                                 const RequestContext& context, Done<Response> done) {
  auto with_hash = [this, change, hash, context,
                    done = std::move(done)](StatusOr<std::string> result) {
    if (!result.ok()) {
      done(result.status(), {});
      return;
    }
    *hash = *std::move(result);
    Change(*change, context, done);
  };
  if (hash->empty()) {
    logins_->Hash(password, context.holder(), std::move(with_hash));
  } else {
    with_hash(DecodePasswordHash(*hash));
  }
}

template <typename Response>
void AuthApi::Read(std::function<raftkv::Status(const store::AuthState&, Response*)> read,
                   Done<Response> done) {
  RequestPath::Reading<Response> reading;
  reading.read = [this, read = std::move(read)]() -> StatusOr<Response> {
    Response response;
    response.mutable_header()->set_revision(store_->revision());
    RAFTKV_RETURN_IF_ERROR(read(*store_->auth(), &response));
    return response;
  };
  reading.done = std::move(done);
  path_->Read(/*serializable=*/false, std::move(reading));
}

// --- Authentication ---------------------------------------------------------------------------

void AuthApi::Enable(etcdserverpb::AuthEnableRequest /*request*/, const RequestContext& context,
                     Done<etcdserverpb::AuthEnableResponse> done) {
  constexpr int kKeyBytes = 32;
  rights::Change change;
  change.mutable_enable()->resize(kKeyBytes);
  if (RAND_bytes(reinterpret_cast<unsigned char*>(change.mutable_enable()->data()), kKeyBytes) !=
      1) {
    done({Code::kInternal, "raftkv: can't make a random key for tokens"}, {});
    return;
  }
  Change(change, context, std::move(done));
}

void AuthApi::Disable(etcdserverpb::AuthDisableRequest /*request*/, const RequestContext& context,
                      Done<etcdserverpb::AuthDisableResponse> done) {
  rights::Change change;
  change.set_disable(true);
  Change(change, context, std::move(done));
}

void AuthApi::Status(etcdserverpb::AuthStatusRequest /*request*/, const RequestContext& /*context*/,
                     Done<etcdserverpb::AuthStatusResponse> done) {
  Read<etcdserverpb::AuthStatusResponse>(
      [](const store::AuthState& state, etcdserverpb::AuthStatusResponse* response) {
        response->set_enabled(state.enabled());
        response->set_authrevision(state.revision());
        return raftkv::Status::Ok();
      },
      std::move(done));
}

// Catches up with the cluster first, so that a new password works on every member as soon as the
// change was confirmed.
void AuthApi::Authenticate(etcdserverpb::AuthenticateRequest request, const RequestContext& context,
                           Done<etcdserverpb::AuthenticateResponse> done) {
  if (raftkv::Status status = path_->CheckVoting(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  auto log_in = [this, holder = context.holder(), request = std::move(request),
                 done = std::move(done)](raftkv::Status confirmed) {
    if (!confirmed.ok()) {
      done(std::move(confirmed), {});
      return;
    }
    readers_->Post([this, request, holder, done] { LogIn(request, holder, done); });
  };
  path_->Barrier(ReadNeeds::kRights, std::move(log_in), /*timeout=*/{}, context.holder());
}

void AuthApi::LogIn(const etcdserverpb::AuthenticateRequest& request, Holder holder,
                    const Done<etcdserverpb::AuthenticateResponse>& done) {
  const std::shared_ptr<const store::AuthState> state = store_->auth();
  if (!state->enabled()) {
    done(ErrAuthNotEnabled(), {});
    return;
  }
  logins_->LogIn(state, request.name(), request.password(), holder,
                 [this, done](StatusOr<std::string> token) {
                   if (!token.ok()) {
                     done(token.status(), {});
                     return;
                   }
                   etcdserverpb::AuthenticateResponse response;
                   path_->FillCurrentHeader(response.mutable_header());
                   response.set_token(*std::move(token));
                   done(raftkv::Status::Ok(), std::move(response));
                 });
}

// --- Users ------------------------------------------------------------------------------------

void AuthApi::UserAdd(etcdserverpb::AuthUserAddRequest request, const RequestContext& context,
                      Done<etcdserverpb::AuthUserAddResponse> done) {
  const std::string password = std::exchange(*request.mutable_password(), {});
  auto change = std::make_shared<rights::Change>();
  change->mutable_user_add()->Swap(&request);
  std::string* const hash = change->mutable_user_add()->mutable_hashedpassword();
  ChangeWithPassword(change, password, hash, context, std::move(done));
}

void AuthApi::UserChangePassword(etcdserverpb::AuthUserChangePasswordRequest request,
                                 const RequestContext& context,
                                 Done<etcdserverpb::AuthUserChangePasswordResponse> done) {
  const std::string password = std::exchange(*request.mutable_password(), {});
  auto change = std::make_shared<rights::Change>();
  change->mutable_user_change_password()->Swap(&request);
  std::string* const hash = change->mutable_user_change_password()->mutable_hashedpassword();
  ChangeWithPassword(change, password, hash, context, std::move(done));
}

void AuthApi::UserGet(etcdserverpb::AuthUserGetRequest request, const RequestContext& /*context*/,
                      Done<etcdserverpb::AuthUserGetResponse> done) {
  Read<etcdserverpb::AuthUserGetResponse>(
      [name = request.name()](const store::AuthState& state, auto* response) {
        const store::User* user = state.FindUser(name);
        if (user == nullptr) return ErrUserNotFound();
        response->mutable_roles()->Assign(user->roles.begin(), user->roles.end());
        return raftkv::Status::Ok();
      },
      std::move(done));
}

void AuthApi::UserList(etcdserverpb::AuthUserListRequest /*request*/,
                       const RequestContext& /*context*/,
                       Done<etcdserverpb::AuthUserListResponse> done) {
  Read<etcdserverpb::AuthUserListResponse>(
      [](const store::AuthState& state, auto* response) {
        for (const auto& [name, user] : state.users()) response->add_users(name);
        return raftkv::Status::Ok();
      },
      std::move(done));
}

// --- Roles ------------------------------------------------------------------------------------

void AuthApi::RoleGet(etcdserverpb::AuthRoleGetRequest request, const RequestContext& /*context*/,
                      Done<etcdserverpb::AuthRoleGetResponse> done) {
  Read<etcdserverpb::AuthRoleGetResponse>(
      [name = request.role()](const store::AuthState& state, auto* response) {
        const auto role = state.roles().find(name);
        if (role == state.roles().end() && name != store::kRootRole) return ErrRoleNotFound();
        if (name == store::kRootRole) {
          authpb::Permission* everything = response->add_perm();
          everything->set_permtype(authpb::Permission::READWRITE);
          everything->set_range_end(std::string(1, '\0'));
          return raftkv::Status::Ok();
        }
        for (const auto& [range, type] : *role->second) {
          authpb::Permission* permission = response->add_perm();
          permission->set_permtype(type);
          permission->set_key(range.first);
          permission->set_range_end(range.second);
        }
        return raftkv::Status::Ok();
      },
      std::move(done));
}

void AuthApi::RoleList(etcdserverpb::AuthRoleListRequest /*request*/,
                       const RequestContext& /*context*/,
                       Done<etcdserverpb::AuthRoleListResponse> done) {
  Read<etcdserverpb::AuthRoleListResponse>(
      [](const store::AuthState& state, auto* response) {
        for (const auto& [name, role] : state.roles()) response->add_roles(name);
        return raftkv::Status::Ok();
      },
      std::move(done));
}

}  // namespace raftkv::server
