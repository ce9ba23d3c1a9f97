// Reads the intact records of a MANIFEST, whatever state the files that it lists are in.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tools/dump/read/manifest.h"

namespace raftkv::tools::dump {

struct DamagedManifest {
  uint64_t number = 0;
  std::map<uint64_t, ListedTable> tables;  // by their number
  std::set<uint64_t> removed_tables;
  std::map<uint64_t, int64_t> blob_values;  // how many values of each blob file are in use
  uint64_t newest_wal = 0;                  // a WAL file with at least this number was in use
  std::string note;                         // about damage that loses nothing
  std::string damage;                       // if not empty, says why the lists may be wrong
};

StatusOr<DamagedManifest> ReadDamagedManifest(const std::string& db_path);

}  // namespace raftkv::tools::dump
