// Reads the intact records of a MANIFEST, whatever state the files that it lists are in.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/status.h"

namespace raftkv::tools::dump {

// Describes a table as the MANIFEST lists it.
struct ListedTable {
  std::string name;  // 000012.sst
  std::string family;
  int level = 0;
  uint64_t bytes = 0;
  std::string smallest;  // the smallest key
  std::string largest;
  uint64_t smallest_sequence = 0;
  uint64_t largest_sequence = 0;
};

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
