// Checks RocksDB's MANIFEST for damage before RocksDB reads it.
//
// The MANIFEST lists the files that make up the database, as a log of changes in the same chunk
// format as the WAL. If a chunk reaches beyond the end of the file, RocksDB takes it for a write
// that a crash cut off, and silently drops it and everything after it. So one flipped bit in a
// length field takes the database back to an older list of files. Measured on 7.8.3, after a clean
// stop: the whole Raft log, vote included, was gone, and the open returned OK. (An open for writing
// then deletes the files that are no longer listed.)
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <rocksdb/env.h>

#include "common/status.h"
#include "store/files/manifest_file.h"

namespace raftkv::store {

// Checks the MANIFEST that CURRENT names. Returns kCorruption, with file and offset, when anything
// intact follows damage, or when the last chunk is complete and only its header is wrong. A last
// chunk whose end is really missing is OK, because a crash leaves that, and so is a torn append.
// Also returns OK when CURRENT or the file it names can't be read: the engine refuses that itself.
Status CheckManifest(const std::string& db_path, rocksdb::Env* env = nullptr);

// Returns where a last append begins of which only some sectors reached the disk; the others read as
// zeros. RocksDB would refuse such a file, so it gets to see only what comes before.
//
// A synced append that turned to zeros later looks the same, but the database has then deleted what
// the append made obsolete. So this returns nothing if a WAL file is gone that the earlier records
// need. Opening the database finds out whether tables or log entries are gone.
std::optional<uint64_t> FindTornAppend(const ManifestFile& manifest, rocksdb::Env* env = nullptr);

}  // namespace raftkv::store
