// Defines the command line of `top` and `doctor`.
#pragma once

#include <optional>
#include <string>

#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Holds the commands' arguments, so it must live until the command line was parsed and the command
// has run.
class MonitorCli {
 public:
  explicit MonitorCli(CLI::App* app);

  // Runs the subcommand that was given, if it is one of these, and returns the exit code.
  std::optional<int> Run(Client* client, const Output& output, bool as_json) const;

 private:
  CLI::App* top_;
  CLI::App* doctor_;
  std::string interval_ = "1s";
  int count_ = 0;
  std::optional<std::string> bundle_;
  bool names_keys_ = false;
  std::string disk_;
  bool pulls_the_plug_ = false;
  uint64_t confirmed_ = 0;
};

}  // namespace raftkv::tools::ctl
