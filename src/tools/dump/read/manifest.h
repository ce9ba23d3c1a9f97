// Reads RocksDB's MANIFEST, which lists the column families and tables of the database. Works
// whatever state the WAL is in.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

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

// Describes a blob file, which holds large values, as the MANIFEST lists it.
struct ListedBlobFile {
  std::string name;  // 000012.blob
  std::string family;
  uint64_t bytes = 0;
  uint64_t values = 0;
  uint64_t garbage_bytes = 0;  // the size of the values that are known to be unused
};

struct Manifest {
  std::map<uint32_t, std::string> families;  // names, by the id that the WAL uses
  std::vector<ListedTable> tables;           // by family, level and smallest key
  std::vector<ListedBlobFile> blob_files;    // by family, then from the oldest to the newest
};

// Reads the MANIFEST in a child process (CallInChild). Looks at no WAL file, and does nothing with
// the tables except open some. Returns kCorruption, with the reason, if the MANIFEST is damaged or
// missing, and kNotFound if there is no such directory.
StatusOr<Manifest> ReadManifest(const std::string& db_path);

// Returns the column families as a node's first start numbers them. This is a guess for a database
// whose MANIFEST can't be read, and is good enough for showing what is in a WAL file.
std::map<uint32_t, std::string> UsualFamilies();

}  // namespace raftkv::tools::dump
