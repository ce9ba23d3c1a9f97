// Copies a database that nobody writes to, so that the copy can be opened and changed.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::store {

// Makes a directory. Returns kIoError if it can't be made or already exists.
Status MakeDirectory(const std::string& path);

// Copies a file. Makes a hard link instead for a table or a blob file, where that is possible.
Status CopyFile(const std::string& from, const std::string& to);

// Copies the database in `db_path` to `copy_path`, which must not exist. SST and blob files never
// change once written, so they are hard-linked if both paths are on one file system. All other
// files are copied, because opening the database may append to them or truncate them. With
// `shares_wal`, the WAL files are linked too; open that copy only with EngineOptions::shares_wal.
Status CopyDatabase(const std::string& db_path, const std::string& copy_path,
                    bool shares_wal = false);

}  // namespace raftkv::store
