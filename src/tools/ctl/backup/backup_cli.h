// Defines the subcommands of `backup`.
#pragma once

#include <string>

#include "tools/ctl/backup/backup_commands.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Holds their arguments, so it must live until the subcommand has run.
class BackupCli {
 public:
  // Adds them to `commands`.
  void AddTo(CLI::App* app, Subcommands* commands);

  bool has_secret() const { return !source_.place.s3_secret_key.empty(); }

 private:
  BackupSourceFlags source_;
  BackupRestoreFlags restore_;
};

}  // namespace raftkv::tools::ctl
