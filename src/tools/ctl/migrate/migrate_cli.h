// Defines the command line of `migrate`.
#pragma once

#include <optional>
#include <string>

#include "tools/client/password.h"
#include "tools/client/tls_flags.h"
#include "tools/ctl/migrate/migration.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Holds the command's arguments, so it must live until the command line was parsed and the command
// has run.
class MigrateCli {
 public:
  explicit MigrateCli(CLI::App* app);

  bool has_password() const { return from_.login.has_password() || to_.login.has_password(); }

  // Runs the command if it was given, and returns the exit code. Only the timeouts of `common` are
  // used, so that one cluster never gets the credentials for the other.
  std::optional<int> Run(const ClientOptions& common, const Output& output) const;

 private:
  struct ClusterFlags {
    std::string flag_prefix;
    std::string endpoints;
    TlsFlags tls;
    LoginFlags login;

    void AddTo(CLI::App* command, const std::string& flag, const std::string& cluster,
               const std::string& user_variable);
    Status ApplyTo(ClientOptions* options) const;
  };

  void AddTrialFlags();

  CLI::App* command_;
  ClusterFlags from_;
  ClusterFlags to_;
  std::string passwords_;
  MigrationOptions options_;  // without the clusters and the passwords
};

}  // namespace raftkv::tools::ctl
