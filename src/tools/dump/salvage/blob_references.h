// Completes the MANIFEST of a database that RocksDB has repaired, and keeps its large values readable.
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

// Returns the records for the MANIFEST that give added tables (store/engine/added_tables.h) their
// sequence numbers back. RepairDB takes these tables for the oldest, so older records would hide theirs.
StatusOr<std::vector<std::string>> RecordsForAddedTables(
    rocksdb::DB* db, const std::vector<rocksdb::ColumnFamilyHandle*>& families);
// The database must be closed.
Status AppendToManifest(const std::string& db_path, const std::vector<std::string>& records);

// Deletes a column family's keys whose values are in a blob file and can't be read, because an
// iterator would stop at the first such key. Returns the deleted keys.
StatusOr<std::vector<std::string>> DropUnreadableValues(rocksdb::DB* db, const std::string& db_path,
                                                        rocksdb::ColumnFamilyHandle* family);

}  // namespace raftkv::tools::dump
