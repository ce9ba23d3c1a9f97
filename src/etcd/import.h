// Turns etcd's database into raftkv's applied state, with all revisions, leases, users and roles.
#pragma once

#include <string>

#include "common/status.h"
#include "etcd/database.h"
#include "etcd/progress.h"
#include "store/snapshot/restore.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::etcd {

// Works like store::ReadSnapshotFile.
StatusOr<store::SnapshotFileInfo> ReadInto(const Database& database, store::SnapshotSink* sink,
                                           Progress* progress);

// Works like store::ReadSnapshotFile, for a backup of raftkv in either format.
StatusOr<store::SnapshotFileInfo> ReadOwnBackup(const std::string& path, store::SnapshotSink* sink);

// Works like store::RestoreChunks.
StatusOr<store::SnapshotFileInfo> Import(const Database& database,
                                         const store::RestoreOptions& options, Progress* progress);

// Checks all that Import would, and says what the database holds. A large one needs room for its
// keys, twice, in the directory `scratch`.
StatusOr<store::SnapshotFileInfo> Examine(const Database& database, const std::string& scratch,
                                          Progress* progress);

// Returns the header of the state that Import makes.
StatusOr<store::SnapshotHeader> HeaderOf(const Database& database);

// Visits those of its records that don't follow from the header or the history, in no order.
using RecordVisitor = std::function<Status(std::string_view key, std::string_view record)>;
Status ForEachUnversionedRecord(const Database& database, const RecordVisitor& visit);

}  // namespace raftkv::etcd
