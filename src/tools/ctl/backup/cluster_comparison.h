// Compares a backup with the running cluster that writes it, for `backup verify --endpoints`.
#pragma once

#include <string>

#include "backup/rebuild.h"
#include "common/status.h"
#include "tools/client/client.h"
#include "tools/ctl/backup/backup_source.h"

namespace raftkv::tools::ctl {

// Takes the hash of the cluster's present revision, waits until the backup has that revision, and
// advances `restored` to it. So it also proves that the backup is alive, and no compaction can come in
// between. Returns a line for the report; a difference is kCorruption.
StatusOr<std::string> CompareWithCluster(Client* client, BackupSource* source,
                                         backup::RebuiltState* restored);

}  // namespace raftkv::tools::ctl
