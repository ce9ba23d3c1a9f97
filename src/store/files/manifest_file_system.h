// Keeps the files that the next start may need, by wrapping RocksDB's file system.
//
// A change to the MANIFEST whose write or sync failed may still be there at the next start. But
// CompactFiles and IngestExternalFile then delete the files that the change adds, and the database
// can't be opened again. If a new MANIFEST can't be put in place, RocksDB may delete the old one.
//
// It also hides a torn append (manifest_check.h) from RocksDB, without changing the file.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

// After such a failure, the result refuses to delete those files until a new MANIFEST is in force.
// The next start writes one, and deletes the files that it does not list.
std::shared_ptr<rocksdb::FileSystem> NewManifestFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace raftkv::store
