// Lists, verifies and restores a continuous backup. Every function prints and returns the exit code.
#pragma once

#include <string>

#include "tools/ctl/backup/backup_source.h"
#include "tools/ctl/commands.h"
#include "tools/support/new_cluster.h"

namespace raftkv::tools::ctl {

int RunBackupList(const Output& output, const BackupSourceFlags& flags, bool as_json);

// If `client` is not null, also compares the newest state with that of the running cluster. With
// `must_compare`, it is a fault if that can't be done.
int RunBackupVerify(Client* client, bool must_compare, const Output& output,
                    const BackupSourceFlags& flags, bool as_json);

// Has the cluster write a full copy, and waits until that was read back.
int RunBackupNow(Client* client, const Output& output);
int RunBackupTakeOver(Client* client, const Output& output);

struct BackupRestoreFlags : NewClusterFlags {
  std::string to = "latest";
  std::string data_dir;  // empty: <name>.raftkv
  std::string out;       // a backup file to write in place of a directory
  bool keeps_existing = false;
};

int RunBackupRestore(const Output& output, const BackupSourceFlags& source,
                     const BackupRestoreFlags& flags);

}  // namespace raftkv::tools::ctl
