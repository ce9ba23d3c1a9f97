// Implements `raftkvctl certs`, which creates, renews and revokes the certificates of a cluster.
// It works on files alone and needs no running node.
#pragma once

#include <memory>
#include <optional>

#include "tools/ctl/commands.h"

namespace CLI {
class App;
}

namespace raftkv::tools::ctl {

// Adds the command to `app`. Must live until `app` has parsed the command line and Run has
// returned.
class CertsCli {
 public:
  explicit CertsCli(CLI::App* app);
  ~CertsCli();

  // Runs the subcommand of `certs` that was given, and returns the exit code. Returns std::nullopt
  // if another command was given. Does not use the output's printer.
  std::optional<int> Run(const Output& output) const;

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace raftkv::tools::ctl
