// Decodes the records of a MANIFEST. RocksDB's db/version_edit.h has their format.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "store/files/manifest_file.h"

namespace raftkv::store {

// Holds one record, into which its texts point. A number that the record lacks is 0.
struct ManifestEdit {
  struct Table {
    int level = 0;
    uint64_t number = 0;
    uint64_t bytes = 0;
    std::string_view smallest;  // an internal key
    std::string_view largest;
    uint64_t smallest_sequence = 0;
    uint64_t largest_sequence = 0;
  };
  struct Blobs {
    uint64_t file = 0;
    int64_t values = 0;  // negative for those that have become garbage
  };

  bool is_whole = true;  // false: the record is malformed, and only its beginning was read
  uint64_t family = 0;
  std::string_view added_family;
  bool drops_family = false;
  uint64_t wal = 0;         // the first WAL file with unflushed data of this column family
  uint64_t oldest_wal = 0;  // the same for all of them
  uint64_t next_file = 0;
  std::vector<uint64_t> removed_tables;
  std::vector<Table> added_tables;
  std::vector<Blobs> blobs;
};

ManifestEdit DecodeManifestEdit(std::string_view record);

// Calls `take` with each record in order, up to the first that is damaged or cut off.
void WalkEdits(const ManifestFile& manifest, const std::function<void(const ManifestEdit&)>& take);

}  // namespace raftkv::store
