// Fetches a backup from one member into a file, checks it as it arrives, and goes on where it was if
// the connection breaks.
#pragma once

#include <ostream>
#include <string>

#include "common/files/new_file.h"
#include "common/status.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/client/client.h"
#include "tools/ctl/backup/backup_target.h"

namespace raftkv::tools::ctl {

struct Download {
  CallResult call;
  Status disk;          // what went wrong with the file
  std::string warning;  // what the member says about the backup
  // What the file holds, or why it is no whole backup. Only meaningful if the call is done.
  StatusOr<store::SnapshotFileInfo> info = Status(Code::kUnavailable, "nothing was received");
  // The file is in etcd's format. It has not been checked then, and `info` is empty.
  bool is_etcd_format = false;
};

// Writes the backup of `endpoint` to `file`. If the member warns of its backup, the
// transfer ends at once, unless `accepts_warning`. Says on `err` when it goes on after a break. etcd
// always sends its own format.
Download DownloadBackup(Client* client, const std::string& endpoint, NewFile* file,
                        bool accepts_warning, bool wants_etcd_format, std::ostream* err);

// Works like DownloadBackup, for any target. `name` is for error messages.
Download DownloadBackupTo(Client* client, const std::string& endpoint, BackupTarget* target,
                          const std::string& name, bool accepts_warning, bool wants_etcd_format,
                          std::ostream* err);

}  // namespace raftkv::tools::ctl
