// Writes a backup of a running member, while reads and writes go on.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::server {

// The directories of backups that are being read are called so, followed by a number.
inline constexpr std::string_view kBackupDirectoryPrefix = "backup.";

enum class BackupScope {
  // What the member has applied. Use it when a majority has confirmed that this is all there is.
  kApplied,
  // Also the later entries of its log. A member without a majority can't tell which of them were
  // acknowledged to clients, and to lose one of those is worse than to keep one that was not.
  kWholeLog,
};

using WriteBackupPiece = std::function<Status(std::string_view)>;

// Gives a backup to `write` piece by piece, until that fails. Works in a directory of its own below
// `data_dir`, and removes that afterwards. Returns kFailedPrecondition if the later entries change
// users or roles, because the caller's rights were checked without them.
Status WriteBackup(store::Engine* engine, const std::string& data_dir, BackupScope scope,
                   const WriteBackupPiece& write);

}  // namespace raftkv::server
