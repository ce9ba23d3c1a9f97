// Defines and runs the subcommands user, role and auth.
#pragma once

#include <memory>
#include <optional>

#include "tools/ctl/client.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/requests.h"

namespace CLI {
class App;
}

namespace raftkv::tools::ctl {

// Must live until the command line was parsed and the subcommand has run.
class AuthCli {
 public:
  explicit AuthCli(CLI::App* app);
  ~AuthCli();

  // Returns whether the command line contains a new password.
  bool has_password() const;

  // Runs the subcommand that was given and returns its exit code; nullopt if it is not one of
  // these.
  std::optional<int> Run(Client* client, const Output& output, WordEncoding words) const;

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace raftkv::tools::ctl
