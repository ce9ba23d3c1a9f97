// Defines the subcommands user, role and auth.
#include <functional>
#include <string>

#include "common/cli/cli11.h"
#include "tools/client/password.h"
#include "tools/ctl/security/auth_commands.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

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

  int RunAdd(const Context& c) const;
  // Calls `run` with the permission in the arguments, or prints what is wrong with it.
  int WithPermission(const Context& c,
                     const std::function<int(const authpb::Permission&)>& run) const;
};

int AuthCli::RunAdd(const Context& c) const {
  std::string name = user;
  std::optional<std::string> password = new_password;
  if (const size_t colon = user.find(':'); !password && !no_password && colon != user.npos) {
    name = user.substr(0, colon);
    password = user.substr(colon + 1);
  }
  if (name.empty()) return UsageError(c.output, "user add: the name is empty");
  if (no_password) return RunUserAdd(c.client, c.output, name, {});
  if (password && password->empty()) {
    return UsageError(
        c.output, "user add: the password is empty; use --no-password to add a user without one");
  }
  return RunUserAdd(c.client, c.output, name, [&]() -> StatusOr<std::string> {
    return password ? *password : AskNewPassword(name, is_interactive);
  });
}

int AuthCli::WithPermission(const Context& c,
                            const std::function<int(const authpb::Permission&)>& run) const {
  const StatusOr<authpb::Permission> permission = ToPermission(permission_type, keys, c.words);
  if (!permission.ok()) return UsageError(c.output, permission.status().message());
  return run(*permission);
}

void AuthCli::AddUser(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "user", {.topic = HelpTopic::kSecurity}, "Add, change and list users",
               "raftkvctl user add alice\n  raftkvctl user grant-role alice reader");
  CLI::App* add = Add(group, "add", "Add a user; asks for the new password",
                      "raftkvctl user add alice", [this](const Context& c) { return RunAdd(c); });
  CLI::App* remove =
      Add(group, "delete", "Delete a user, and end its logins", "raftkvctl user delete alice",
          [this](const Context& c) { return RunUserDelete(c.client, c.output, user); });
  CLI::App* get = Add(group, "get", {.only_reads = true}, "Show the roles of a user",
                      "raftkvctl user get alice --detail", [this](const Context& c) {
                        return RunUserGet(c.client, c.output, user, is_detailed);
                      });
  Add(group, "list", {.only_reads = true}, "List the users", "raftkvctl user list",
      [](const Context& c) { return RunUserList(c.client, c.output); });
  CLI::App* passwd = Add(group, "passwd", "Change the password of a user, and end its logins",
                         "raftkvctl user passwd alice", [this](const Context& c) {
                           return RunUserPasswd(c.client, c.output, user, [this] {
                             return AskNewPassword(user, is_interactive);
                           });
                         });
  CLI::App* grant =
      Add(group, "grant-role", "Give a user a role", "raftkvctl user grant-role alice reader",
          [this](const Context& c) { return RunUserGrantRole(c.client, c.output, user, role); });
  CLI::App* revoke = Add(
      group, "revoke-role", "Take a role from a user", "raftkvctl user revoke-role alice reader",
      [this](const Context& c) { return RunUserRevokeRole(c.client, c.output, user, role); });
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
  CLI::App* add =
      Add(group, "add", "Add a role, without permissions at first", "raftkvctl role add reader",
          [this](const Context& c) { return RunRoleAdd(c.client, c.output, role); });
  CLI::App* remove = Add(
      group, "delete", "Delete a role, and take it from all users", "raftkvctl role delete reader",
      [this](const Context& c) { return RunRoleDelete(c.client, c.output, role); });
  CLI::App* get = Add(group, "get", {.only_reads = true}, "Show the permissions of a role",
                      "raftkvctl role get reader",
                      [this](const Context& c) { return RunRoleGet(c.client, c.output, role); });
  Add(group, "list", {.only_reads = true}, "List the roles", "raftkvctl role list",
      [](const Context& c) { return RunRoleList(c.client, c.output); });
  CLI::App* grant =
      Add(group, "grant-permission", "Allow a role to read or write keys",
          "raftkvctl role grant-permission reader read --prefix config/", [this](const Context& c) {
            return WithPermission(c, [&](const authpb::Permission& permission) {
              return RunRoleGrant(c.client, c.output, role, permission);
            });
          });
  CLI::App* revoke =
      Add(group, "revoke-permission",
          "Take a permission from a role; give the same key or range as when it was granted",
          "raftkvctl role revoke-permission reader --prefix config/", [this](const Context& c) {
            return WithPermission(c, [&](const authpb::Permission& permission) {
              return RunRoleRevoke(c.client, c.output, role, permission);
            });
          });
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
      "raftkvctl auth enable", [](const Context& c) { return RunAuthEnable(c.client, c.output); });
  Add(group, "disable", "Turn authentication off, so that everybody can read and change everything",
      "raftkvctl --user root auth disable",
      [](const Context& c) { return RunAuthDisable(c.client, c.output); });
  Add(group, "status", {.only_reads = true}, "Show whether authentication is on",
      "raftkvctl auth status", [](const Context& c) { return RunAuthStatus(c.client, c.output); });
}

}  // namespace

std::unique_ptr<Subcommands> AddAuthCommands(CLI::App* app) {
  return std::make_unique<AuthCli>(app);
}

}  // namespace raftkv::tools::ctl
