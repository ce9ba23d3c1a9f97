// Runs the subcommands about users, roles and authentication. Every function prints and returns the
// exit code (commands.h).
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Returns the password that a user will get.
using NewPassword = std::function<StatusOr<std::string>()>;

// Adds a user. If `password` is an empty function, the user gets no password.
int RunUserAdd(Client* client, const Output& output, const std::string& name,
               const NewPassword& password);
int RunUserDelete(Client* client, const Output& output, const std::string& name);
int RunUserPasswd(Client* client, const Output& output, const std::string& name,
                  const NewPassword& password);
// Prints a user's roles. If `is_detailed`, also prints the permissions of each role.
int RunUserGet(Client* client, const Output& output, const std::string& name, bool is_detailed);
int RunUserList(Client* client, const Output& output);
int RunUserGrantRole(Client* client, const Output& output, const std::string& name,
                     const std::string& role);
int RunUserRevokeRole(Client* client, const Output& output, const std::string& name,
                      const std::string& role);

int RunRoleAdd(Client* client, const Output& output, const std::string& name);
int RunRoleDelete(Client* client, const Output& output, const std::string& name);
int RunRoleGet(Client* client, const Output& output, const std::string& name);
int RunRoleList(Client* client, const Output& output);
int RunRoleGrant(Client* client, const Output& output, const std::string& name,
                 const authpb::Permission& permission);
// Revokes a permission from a role. Ignores the type of the permission.
int RunRoleRevoke(Client* client, const Output& output, const std::string& name,
                  const authpb::Permission& permission);

// Turns authentication on, and gives the user root the role root if it does not have it.
int RunAuthEnable(Client* client, const Output& output);
int RunAuthDisable(Client* client, const Output& output);
int RunAuthStatus(Client* client, const Output& output);

}  // namespace raftkv::tools::ctl
