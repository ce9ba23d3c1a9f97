// Finds and reads the MANIFEST, RocksDB's list of the database's files.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <rocksdb/env.h>

#include "store/files/wal_format.h"

namespace raftkv::store {

struct ManifestFile {
  std::string name;  // MANIFEST-000005
  std::string path;
  std::string bytes;  // the whole file
  uint64_t number = 0;
};

// Reads the MANIFEST that CURRENT names. Returns nothing when CURRENT or that file can't be read.
std::optional<ManifestFile> ReadManifest(const std::string& db_path, rocksdb::Env* env = nullptr);

// Says where WalkChunks stopped, and why.
struct ManifestStop {
  uint64_t offset = 0;  // where the damaged chunk begins
  WalChunkError error = WalChunkError::kNone;
};

// Calls `take` with each chunk in order, until one is damaged. Returns where the damaged chunk is,
// or nothing if there is no damage up to the end of the file.
std::optional<ManifestStop> WalkChunks(const ManifestFile& manifest,
                                       const std::function<void(const WalChunk&)>& take);

}  // namespace raftkv::store
