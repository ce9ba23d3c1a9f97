// Defines the subcommands user, role and auth.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/errors/wire_texts.h"
#include "tools/client/password.h"
#include "tools/ctl/call.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::Auth;

// Makes a change, and prints `done` if it succeeded.
template <typename Request, typename Response>
int ChangeAuth(const Subcommands::Context& c, const char* command,
               Method<Auth, Request, Response> method, const Request& request,
               const std::string& done) {
  return PrintResponse(c.output, command, CallWrite<Auth>(c.client, method, request),
                       &Printer::Done, done);
}

StatusOr<RoleDetail> AskRole(Client* client, const std::string& name) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(name);
  RAFTKV_ASSIGN_OR_RETURN(const auto response,
                          CallRead<Auth>(client, &Auth::Stub::RoleGet, request));
  return RoleDetail{name, response};
}

// Turns authentication on, and gives the user root the role root if it does not have it.
int EnableAuth(const Subcommands::Context& c) {
  auto enabled = CallWrite<Auth>(c.client, &Auth::Stub::AuthEnable, {});
  if (ReasonOfText(enabled.status().message()) == Reason::kRootRoleNotExist) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    const auto granted = CallWrite<Auth>(c.client, &Auth::Stub::UserGrantRole, grant);
    enabled =
        granted.ok() ? CallWrite<Auth>(c.client, &Auth::Stub::AuthEnable, {}) : granted.status();
  }
  return PrintResponse(c.output, "auth enable", enabled, &Printer::Done, "Authentication Enabled");
}

struct AuthCli : Subcommands {
  explicit AuthCli(CLI::App* app) {
    AddUser(app);
    AddRole(app);
    AddAuth(app);
  }

  bool has_password() const override { return new_password || user.find(':') != std::string::npos; }

  // The arguments of the subcommands.
  std::string user;  // `user add` also takes NAME:PASSWORD
  std::string role;
  std::optional<std::string> new_password;
  bool no_password = false;
  bool is_interactive = true;
  bool is_detailed = false;
  std::string permission_type;
  KeyFlags keys;

  void AddUser(CLI::App* app);
  void AddRole(CLI::App* app);
  void AddAuth(CLI::App* app);

  StatusOr<std::string> ChoosePassword(Client* client, const std::string& name) const;
  int UserAdd(const Context& c) const;
  int UserPasswd(const Context& c) const;
  int UserGet(const Context& c) const;
  int RoleGrant(const Context& c) const;
  int RoleRevoke(const Context& c) const;
};

// Asks for the password of --user before the new one, as people expect.
StatusOr<std::string> AuthCli::ChoosePassword(Client* client, const std::string& name) const {
  const auto& login = client->options().login;
  if (login != nullptr) RAFTKV_RETURN_IF_ERROR(login->Prepare());
  return AskNewPassword(name, is_interactive);
}

int AuthCli::UserAdd(const Context& c) const {
  std::string name = user;
  std::optional<std::string> password = new_password;
  if (const size_t colon = user.find(':'); !password && !no_password && colon != user.npos) {
    name = user.substr(0, colon);
    password = user.substr(colon + 1);
  }
  if (name.empty()) return UsageError(c.output, "user add: the name is empty");
  if (password && password->empty()) {
    return UsageError(
        c.output, "user add: the password is empty; use --no-password to add a user without one");
  }
  etcdserverpb::AuthUserAddRequest request;
  request.set_name(name);
  if (no_password) {
    request.mutable_options()->set_no_password(true);
  } else {
    const StatusOr<std::string> chosen = password ? *password : ChoosePassword(c.client, name);
    if (!chosen.ok()) return Fail(c.output, "user add", chosen.status().message(), kExitUsage);
    request.set_password(*chosen);
  }
  return ChangeAuth(c, "user add", &Auth::Stub::UserAdd, request, "User " + name + " created");
}

int AuthCli::UserPasswd(const Context& c) const {
  const StatusOr<std::string> chosen = ChoosePassword(c.client, user);
  if (!chosen.ok()) return Fail(c.output, "user passwd", chosen.status().message(), kExitUsage);
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(user);
  request.set_password(*chosen);
  return ChangeAuth(c, "user passwd", &Auth::Stub::UserChangePassword, request, "Password updated");
}

int AuthCli::UserGet(const Context& c) const {
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(user);
  const auto response = CallRead<Auth>(c.client, &Auth::Stub::UserGet, request);
  if (!response.ok()) return Report(response.status(), "user get", c.output);
  if (!is_detailed) {
    *c.output.out << c.output.printer->UserGet(user, *response);
    return kExitOk;
  }
  std::vector<RoleDetail> roles;
  for (const std::string& name : response->roles()) {
    const StatusOr<RoleDetail> detail = AskRole(c.client, name);
    if (!detail.ok()) return Report(detail.status(), "user get", c.output);
    roles.push_back(*detail);
  }
  *c.output.out << c.output.printer->UserDetail(user, *response, roles);
  return kExitOk;
}

int AuthCli::RoleGrant(const Context& c) const {
  const StatusOr<authpb::Permission> permission = ToPermission(permission_type, keys, c.words);
  if (!permission.ok()) return UsageError(c.output, permission.status().message());
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  *request.mutable_perm() = *permission;
  return ChangeAuth(c, "role grant-permission", &Auth::Stub::RoleGrantPermission, request,
                    "Role " + role + " updated");
}

int AuthCli::RoleRevoke(const Context& c) const {
  const StatusOr<authpb::Permission> permission = ToPermission(permission_type, keys, c.words);
  if (!permission.ok()) return UsageError(c.output, permission.status().message());
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(role);
  request.set_key(permission->key());
  request.set_range_end(permission->range_end());
  const std::string what = request.range_end().empty()
                               ? "key " + request.key()
                               : "range " + RangeText(request.key(), request.range_end());
  return ChangeAuth(c, "role revoke-permission", &Auth::Stub::RoleRevokePermission, request,
                    "Permission of " + what + " is revoked from role " + role);
}

void AuthCli::AddUser(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "user", {.topic = HelpTopic::kSecurity}, "Add, change and list users",
               "raftkvctl user add alice\n  raftkvctl user grant-role alice reader");
  CLI::App* add = Add(group, "add", "Add a user; asks for the new password",
                      "raftkvctl user add alice", std::bind_front(&AuthCli::UserAdd, this));
  CLI::App* remove = Add(group, "delete", "Delete a user, and end its logins",
                         "raftkvctl user delete alice", [this](const Context& c) {
                           etcdserverpb::AuthUserDeleteRequest request;
                           request.set_name(user);
                           return ChangeAuth(c, "user delete", &Auth::Stub::UserDelete, request,
                                             "User " + user + " deleted");
                         });
  CLI::App* get =
      Add(group, "get", {.only_reads = true}, "Show the roles of a user",
          "raftkvctl user get alice --detail", std::bind_front(&AuthCli::UserGet, this));
  Add(group, "list", {.only_reads = true}, "List the users", "raftkvctl user list",
      [](const Context& c) {
        return PrintResponse(c.output, "user list",
                             CallRead<Auth>(c.client, &Auth::Stub::UserList, {}),
                             &Printer::UserList);
      });
  CLI::App* passwd =
      Add(group, "passwd", "Change the password of a user, and end its logins",
          "raftkvctl user passwd alice", std::bind_front(&AuthCli::UserPasswd, this));
  CLI::App* grant =
      Add(group, "grant-role", "Give a user a role", "raftkvctl user grant-role alice reader",
          [this](const Context& c) {
            etcdserverpb::AuthUserGrantRoleRequest request;
            request.set_user(user);
            request.set_role(role);
            return ChangeAuth(c, "user grant-role", &Auth::Stub::UserGrantRole, request,
                              "Role " + role + " is granted to user " + user);
          });
  CLI::App* revoke =
      Add(group, "revoke-role", "Take a role from a user",
          "raftkvctl user revoke-role alice reader", [this](const Context& c) {
            etcdserverpb::AuthUserRevokeRoleRequest request;
            request.set_name(user);
            request.set_role(role);
            return ChangeAuth(c, "user revoke-role", &Auth::Stub::UserRevokeRole, request,
                              "Role " + role + " is revoked from user " + user);
          });
  for (CLI::App* command : {add, remove, get, passwd, grant, revoke}) {
    command->add_option("name", user, "The user's name")->required();
  }
  for (CLI::App* command : {grant, revoke}) {
    command->add_option("role", role, "The role's name")->required();
  }
  for (CLI::App* command : {add, passwd}) {
    command->add_flag(
        "--interactive", is_interactive,
        "Ask for the new password twice; --interactive=false reads it once, from standard input");
  }
  CLI::Option* password = add->add_option(
      "--new-user-password", new_password,
      "The new user's password; other users of this machine may see it for a moment");
  add->add_flag("--no-password", no_password,
                "The user has no password, and needs a client certificate with its name")
      ->excludes(password);
  get->add_flag("--detail", is_detailed, "Also show the permissions of the roles");
}

void AuthCli::AddRole(CLI::App* app) {
  CLI::App* group = AddGroup(app, "role", {.topic = HelpTopic::kSecurity},
                             "Add, change and list roles, which say what users may read and write",
                             "raftkvctl role add reader\n"
                             "  raftkvctl role grant-permission reader read --prefix config/");
  CLI::App* add = Add(group, "add", "Add a role, without permissions at first",
                      "raftkvctl role add reader", [this](const Context& c) {
                        etcdserverpb::AuthRoleAddRequest request;
                        request.set_name(role);
                        return ChangeAuth(c, "role add", &Auth::Stub::RoleAdd, request,
                                          "Role " + role + " created");
                      });
  CLI::App* remove = Add(group, "delete", "Delete a role, and take it from all users",
                         "raftkvctl role delete reader", [this](const Context& c) {
                           etcdserverpb::AuthRoleDeleteRequest request;
                           request.set_role(role);
                           return ChangeAuth(c, "role delete", &Auth::Stub::RoleDelete, request,
                                             "Role " + role + " deleted");
                         });
  CLI::App* get =
      Add(group, "get", {.only_reads = true}, "Show the permissions of a role",
          "raftkvctl role get reader", [this](const Context& c) {
            return PrintResponse(c.output, "role get", AskRole(c.client, role), &Printer::RoleGet);
          });
  Add(group, "list", {.only_reads = true}, "List the roles", "raftkvctl role list",
      [](const Context& c) {
        return PrintResponse(c.output, "role list",
                             CallRead<Auth>(c.client, &Auth::Stub::RoleList, {}),
                             &Printer::RoleList);
      });
  CLI::App* grant = Add(group, "grant-permission", "Allow a role to read or write keys",
                        "raftkvctl role grant-permission reader read --prefix config/",
                        std::bind_front(&AuthCli::RoleGrant, this));
  CLI::App* revoke =
      Add(group, "revoke-permission",
          "Take a permission from a role; give the same key or range as when it was granted",
          "raftkvctl role revoke-permission reader --prefix config/",
          std::bind_front(&AuthCli::RoleRevoke, this));
  for (CLI::App* command : {add, remove, get, grant, revoke}) {
    command->add_option("role", role, "The role's name")->required();
  }
  grant->add_option("type", permission_type, "read, write or readwrite")->required();
  AddPermissionKeys(grant, &keys);
  AddPermissionKeys(revoke, &keys);
}

void AuthCli::AddAuth(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "auth", {.topic = HelpTopic::kSecurity}, "Turn authentication on or off",
               "raftkvctl user add root\n  raftkvctl auth enable");
  Add(group, "enable",
      "Turn authentication on, so that clients must log in. This needs the user root, who gets the "
      "role root",
      "raftkvctl auth enable", EnableAuth);
  Add(group, "disable", "Turn authentication off, so that everybody can read and change everything",
      "raftkvctl --user root auth disable", [](const Context& c) {
        return ChangeAuth(c, "auth disable", &Auth::Stub::AuthDisable, {},
                          "Authentication Disabled");
      });
  Add(group, "status", {.only_reads = true}, "Show whether authentication is on",
      "raftkvctl auth status", [](const Context& c) {
        return PrintResponse(c.output, "auth status",
                             CallRead<Auth>(c.client, &Auth::Stub::AuthStatus, {}),
                             &Printer::AuthStatus);
      });
}

}  // namespace

std::unique_ptr<Subcommands> AddAuthCommands(CLI::App* app) {
  return std::make_unique<AuthCli>(app);
}

}  // namespace raftkv::tools::ctl
