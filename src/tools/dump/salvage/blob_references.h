// Keeps large values readable in a database that RocksDB has repaired.
//
// RepairDB writes a new MANIFEST that lists the tables, but not the blob files to which they refer.
// The next start would delete these files, and the values with them (rocksdb issue 13090).
#pragma once

#include <string>
#include <vector>

#include <rocksdb/db.h>

#include "common/status.h"

namespace raftkv::tools::dump {

// Adds the blob files in the directory to the MANIFEST that RepairDB has just written. The files
// must have been there during the repair, so that no other file gets their numbers. Leaves out
// files whose header or footer is damaged.
Status ListBlobFilesAgain(const std::string& db_path);

// Deletes a column family's keys whose values are in a blob file and can't be read, because an
// iterator would stop at the first such key. Returns the deleted keys.
StatusOr<std::vector<std::string>> DropUnreadableValues(rocksdb::DB* db, const std::string& db_path,
                                                        rocksdb::ColumnFamilyHandle* family);

}  // namespace raftkv::tools::dump
