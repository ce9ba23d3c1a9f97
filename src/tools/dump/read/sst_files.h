// Lists and examines the tables (SST files) of a node's database, as far as they can be read, and
// the blob files, which hold large values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tools::dump {

struct NumberRange {
  uint64_t first = 0;
  uint64_t last = 0;
};

struct SstFile {
  std::string name;  // 000012.sst
  std::string path;
  uint64_t bytes = 0;  // the file's size; 0 if it is missing
  std::string family;  // "" when neither MANIFEST nor file say
  // The level and the listed size come from the MANIFEST. There is no level if the MANIFEST can't
  // be read or does not list the file. An unlisted file is no longer, or not yet, part of the
  // database.
  std::optional<int> level;
  uint64_t listed_bytes = 0;
  // Counts from the file itself, valid if `status` is OK.
  uint64_t entries = 0;  // deletions included
  uint64_t deletions = 0;
  uint64_t range_deletions = 0;
  // The first and last key: from the MANIFEST if it lists the file, else without deleted keys.
  std::string smallest;
  std::string largest;
  std::optional<NumberRange> indexes;    // in raft_log: the indexes of its log entries
  std::optional<NumberRange> revisions;  // in kv: the range of its revision index records, if any
  // OK if the file can be read, or else the exact reason: kCorruption, or kNotFound for a listed
  // file that is missing.
  Status status;
};

struct BlobFile {
  std::string name;  // 000012.blob
  std::string path;
  uint64_t bytes = 0;  // the file's size; 0 if it is missing
  // The next five fields come from the MANIFEST, if it lists the file.
  bool listed = false;
  std::string family;
  uint64_t listed_bytes = 0;
  uint64_t values = 0;
  uint64_t garbage_bytes = 0;
  Status status;  // has the same meaning as SstFile::status
};

// Lists the files before they are read.
struct SstListing {
  Status manifest;             // why the MANIFEST can't be read, if it can't
  std::vector<SstFile> files;  // by family, level and smallest key; unlisted ones last, by name
  std::vector<BlobFile> blob_files;  // by family and age; unlisted ones last
};

// Returns the files that the MANIFEST lists, and those that exist without being listed. Returns
// kIoError if the directory can't be listed, and kNotFound if it does not exist.
StatusOr<SstListing> ListSstFiles(const std::string& db_path);

// Reads one table in a child process, and fills in `file`. An error or a crash of RocksDB is
// recorded in its `status`. The other fields may be filled in even if the table is damaged.
// With `verify`, also reads every block and checks its checksum.
void ExamineSstFile(bool verify, SstFile* file);

// Fills in the size and the status of a blob file. With `verify`, checks every value.
void ExamineBlobFile(bool verify, BlobFile* file);

}  // namespace raftkv::tools::dump
