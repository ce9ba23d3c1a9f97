// The command line of the subcommands with watches and leases: watch, lease, lock and elect.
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

// Must live until the command line was parsed and the command has run.
class CoordinationCli {
 public:
  explicit CoordinationCli(CLI::App* app);
  ~CoordinationCli();

  // Runs the subcommand that was given, if it is one of these; the exit code. `after_dashes` is how
  // many words followed a --, which for a watch are the command to run.
  std::optional<int> Run(Client* client, const Output& output, WordEncoding words,
                         size_t after_dashes) const;

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace raftkv::tools::ctl
