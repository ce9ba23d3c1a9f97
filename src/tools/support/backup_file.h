// Checks or restores a backup in raftkv's format, and shows how far it has been read.
#pragma once

#include <string>

#include "common/status.h"
#include "store/snapshot/restore.h"

namespace raftkv::tools {

// Works like store::ReadSnapshotFile without a sink.
StatusOr<store::SnapshotFileInfo> CheckBackupFile(const std::string& path);

// Works like store::RestoreChunks, for a backup file. `header` is that of the file.
StatusOr<store::SnapshotFileInfo> RestoreBackupFile(const std::string& path,
                                                    const store::SnapshotHeader& header,
                                                    const store::RestoreOptions& options);

}  // namespace raftkv::tools
