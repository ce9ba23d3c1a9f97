// Reads RocksDB's MANIFEST, which lists the column families and tables of the database. Works
// whatever state the WAL is in.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/status.h"
#include "tools/dump/read/sst_files.h"

namespace raftkv::tools::dump {

// The files have only the fields that the MANIFEST knows.
struct Manifest {
  std::map<uint32_t, std::string> families;  // names, by the id that the WAL uses
  std::vector<SstFile> tables;               // by family, level and smallest key
  std::vector<BlobFile> blob_files;          // by family, then from the oldest to the newest
};

// Reads the MANIFEST in a child process (CallInChild). Looks at no WAL file, and does nothing with
// the tables except open some. Returns kCorruption, with the reason, if the MANIFEST is damaged or
// missing, and kNotFound if there is no such directory.
StatusOr<Manifest> ReadManifest(const std::string& db_path);

// Returns the column families as a node's first start numbers them. This is a guess for a database
// whose MANIFEST can't be read, and is good enough for showing what is in a WAL file.
std::map<uint32_t, std::string> UsualFamilies();

}  // namespace raftkv::tools::dump
