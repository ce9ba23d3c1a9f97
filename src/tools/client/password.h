// Asks for passwords, and hides those on the command line.
#pragma once

#include <memory>
#include <string>

#include "common/status.h"
#include "tools/client/login.h"

namespace CLI {
class App;
}

namespace raftkv::tools::ctl {

// Asks for the new password of `user`, twice if `is_interactive` and standard input is a terminal.
// Returns kInvalidArgument if the password is empty, or if the two differ.
StatusOr<std::string> AskNewPassword(const std::string& user, bool is_interactive);

// Overwrites the program's arguments, so that `ps` no longer shows a password that is among them.
// The name of the program stays.
void HideArguments(int argc, char** argv);

// Holds the flags --user and --password, which work as in etcdctl.
struct LoginFlags {
  std::string user;  // NAME, or NAME:PASSWORD if there is no `password`
  std::string password;

  bool has_password() const { return !password.empty() || user.find(':') != std::string::npos; }
};

// Adds the flags to `app`, which fills in `flags` when it parses. Each can also be set by an
// environment variable whose name begins with RAFTKVCTL_.
void AddLoginOptions(CLI::App* app, LoginFlags* flags);

// Returns the login that the flags describe; null if they name no user. If there is no password,
// the login asks for it when it is needed.
StatusOr<std::shared_ptr<Login>> MakeLogin(const LoginFlags& flags);

}  // namespace raftkv::tools::ctl
