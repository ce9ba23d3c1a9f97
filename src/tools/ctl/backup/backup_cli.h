// Defines the subcommands for bad days: backup, rollback and recover.
#pragma once

#include <string>

#include "tools/ctl/backup/backup_commands.h"
#include "tools/ctl/backup/recovery_commands.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Holds their arguments, so it must live until the subcommand has run.
class BackupCli {
 public:
  // Adds them to `commands`.
  void AddTo(CLI::App* app, Subcommands* commands);

  bool has_secret() const { return !source_.place.s3_secret_key.empty(); }

 private:
  void AddBackup(CLI::App* app, Subcommands* commands);
  void AddRollback(CLI::App* app, Subcommands* commands);

  BackupSourceFlags source_;
  BackupRestoreFlags restore_;
  RecoverFlags recover_;
  std::string data_dir_;
};

}  // namespace raftkv::tools::ctl
