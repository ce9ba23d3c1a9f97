#include "tools/ctl/security/auth_commands.h"

#include "common/errors/wire_texts.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::Auth;

// Makes a change, and prints `done` if it succeeded.
template <typename Request, typename Response>
int Change(Client* client, const Output& output, const char* command,
           grpc::Status (Auth::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
           const Request& request, const std::string& done) {
  Response response;
  const CallResult result = client->Write(Bind<Auth>(method, request, &response));
  if (const int code = Report(result, command, output); code != kExitOk) return code;
  *output.out << output.printer->Done(response, done);
  return kExitOk;
}

// Asks a question; the answer is in `response` if this returns kExitOk.
template <typename Request, typename Response>
int Ask(Client* client, const Output& output, const char* command,
        grpc::Status (Auth::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
        const Request& request, Response* response) {
  return Report(client->Read(Bind<Auth>(method, request, response)), command, output);
}

// Asks for the password of --user before the new one, as people expect.
StatusOr<std::string> Choose(Client* client, const NewPassword& password) {
  const auto& login = client->options().login;
  if (login != nullptr) RAFTKV_RETURN_IF_ERROR(login->Prepare());
  return password();
}

}  // namespace

int RunUserAdd(Client* client, const Output& output, const std::string& name,
               const NewPassword& password) {
  etcdserverpb::AuthUserAddRequest request;
  request.set_name(name);
  if (password) {
    StatusOr<std::string> chosen = Choose(client, password);
    if (!chosen.ok()) return Fail(output, "user add", chosen.status().message(), kExitUsage);
    request.set_password(*std::move(chosen));
  } else {
    request.mutable_options()->set_no_password(true);
  }
  return Change(client, output, "user add", &Auth::Stub::UserAdd, request,
                "User " + name + " created");
}

int RunUserDelete(Client* client, const Output& output, const std::string& name) {
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(name);
  return Change(client, output, "user delete", &Auth::Stub::UserDelete, request,
                "User " + name + " deleted");
}

int RunUserPasswd(Client* client, const Output& output, const std::string& name,
                  const NewPassword& password) {
  StatusOr<std::string> chosen = Choose(client, password);
  if (!chosen.ok()) return Fail(output, "user passwd", chosen.status().message(), kExitUsage);
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(name);
  request.set_password(*std::move(chosen));
  return Change(client, output, "user passwd", &Auth::Stub::UserChangePassword, request,
                "Password updated");
}

int RunUserGet(Client* client, const Output& output, const std::string& name, bool is_detailed) {
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(name);
  etcdserverpb::AuthUserGetResponse response;
  int code = Ask(client, output, "user get", &Auth::Stub::UserGet, request, &response);
  if (code != kExitOk) return code;
  if (!is_detailed) {
    *output.out << output.printer->UserGet(name, response);
    return kExitOk;
  }
  std::vector<RoleDetail> roles;
  for (const std::string& role : response.roles()) {
    etcdserverpb::AuthRoleGetRequest question;
    question.set_role(role);
    RoleDetail& detail = roles.emplace_back(RoleDetail{role, {}});
    code = Ask(client, output, "user get", &Auth::Stub::RoleGet, question, &detail.response);
    if (code != kExitOk) return code;
  }
  *output.out << output.printer->UserDetail(name, response, roles);
  return kExitOk;
}

int RunUserList(Client* client, const Output& output) {
  etcdserverpb::AuthUserListResponse response;
  const int code = Ask(client, output, "user list", &Auth::Stub::UserList,
                       etcdserverpb::AuthUserListRequest(), &response);
  if (code == kExitOk) *output.out << output.printer->UserList(response);
  return code;
}

int RunUserGrantRole(Client* client, const Output& output, const std::string& name,
                     const std::string& role) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(name);
  request.set_role(role);
  return Change(client, output, "user grant-role", &Auth::Stub::UserGrantRole, request,
                "Role " + role + " is granted to user " + name);
}

int RunUserRevokeRole(Client* client, const Output& output, const std::string& name,
                      const std::string& role) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(name);
  request.set_role(role);
  return Change(client, output, "user revoke-role", &Auth::Stub::UserRevokeRole, request,
                "Role " + role + " is revoked from user " + name);
}

int RunRoleAdd(Client* client, const Output& output, const std::string& name) {
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(name);
  return Change(client, output, "role add", &Auth::Stub::RoleAdd, request,
                "Role " + name + " created");
}

int RunRoleDelete(Client* client, const Output& output, const std::string& name) {
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(name);
  return Change(client, output, "role delete", &Auth::Stub::RoleDelete, request,
                "Role " + name + " deleted");
}

int RunRoleGet(Client* client, const Output& output, const std::string& name) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(name);
  RoleDetail role{name, {}};
  const int code = Ask(client, output, "role get", &Auth::Stub::RoleGet, request, &role.response);
  if (code == kExitOk) *output.out << output.printer->RoleGet(role);
  return code;
}

int RunRoleList(Client* client, const Output& output) {
  etcdserverpb::AuthRoleListResponse response;
  const int code = Ask(client, output, "role list", &Auth::Stub::RoleList,
                       etcdserverpb::AuthRoleListRequest(), &response);
  if (code == kExitOk) *output.out << output.printer->RoleList(response);
  return code;
}

int RunRoleGrant(Client* client, const Output& output, const std::string& name,
                 const authpb::Permission& permission) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(name);
  *request.mutable_perm() = permission;
  return Change(client, output, "role grant-permission", &Auth::Stub::RoleGrantPermission, request,
                "Role " + name + " updated");
}

int RunRoleRevoke(Client* client, const Output& output, const std::string& name,
                  const authpb::Permission& permission) {
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(name);
  request.set_key(permission.key());
  request.set_range_end(permission.range_end());
  const std::string what = permission.range_end().empty()
                               ? "key " + permission.key()
                               : "range " + RangeText(permission.key(), permission.range_end());
  return Change(client, output, "role revoke-permission", &Auth::Stub::RoleRevokePermission,
                request, "Permission of " + what + " is revoked from role " + name);
}

int RunAuthEnable(Client* client, const Output& output) {
  const etcdserverpb::AuthEnableRequest request;
  etcdserverpb::AuthEnableResponse response;
  const auto enable = Bind<Auth>(&Auth::Stub::AuthEnable, request, &response);
  CallResult result = client->Write(enable);
  if (ReasonOfText(result.error) == Reason::kRootRoleNotExist) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    etcdserverpb::AuthUserGrantRoleResponse granted;
    result = client->Write(Bind<Auth>(&Auth::Stub::UserGrantRole, grant, &granted));
    if (result.verdict == Verdict::kDone) result = client->Write(enable);
  }
  if (const int code = Report(result, "auth enable", output); code != kExitOk) return code;
  *output.out << output.printer->Done(response, "Authentication Enabled");
  return kExitOk;
}

int RunAuthDisable(Client* client, const Output& output) {
  return Change(client, output, "auth disable", &Auth::Stub::AuthDisable,
                etcdserverpb::AuthDisableRequest(), "Authentication Disabled");
}

int RunAuthStatus(Client* client, const Output& output) {
  etcdserverpb::AuthStatusResponse response;
  const int code = Ask(client, output, "auth status", &Auth::Stub::AuthStatus,
                       etcdserverpb::AuthStatusRequest(), &response);
  if (code == kExitOk) *output.out << output.printer->AuthStatus(response);
  return code;
}

}  // namespace raftkv::tools::ctl
