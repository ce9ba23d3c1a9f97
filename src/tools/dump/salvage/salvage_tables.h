// Finds out which tables (SST files) and blob files a damaged database has, which it should have,
// and which are intact.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "tools/dump/read/sst_files.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

struct TableList {
  // The reason why the MANIFEST may not name every table; empty if it is reliable. Without a
  // reliable MANIFEST, nobody knows whether a table is missing.
  std::string unreliable;
  // Names an intact table that the MANIFEST does not list, if nothing else is wrong with the
  // MANIFEST. Either a crash left it (before it was listed, or before it was removed after a
  // compaction), or the MANIFEST's end is lost. The table's contents tell which (see Extent).
  std::string unlisted;
  // Tells the user that CURRENT had to be replaced, which loses nothing.
  std::string note;
  std::vector<SstFile> files;        // every block of each was read
  std::vector<BlobFile> blob_files;  // every value of each was read

  // Returns whether `file` is, or may be, part of the database.
  bool Counts(const SstFile& file) const { return file.level.has_value() || !unreliable.empty(); }

  // Marks the MANIFEST as unreliable, so that unlisted tables count from now on.
  void DistrustManifest() { unreliable = std::move(unlisted); }
};

// Lists and checks the files. Works on a copy in the scratch directory, with the tables linked.
// Each table is read in a child process of its own (CallInChild), so no database may be open here.
// Returns kIoError if the directory can't be read.
StatusOr<TableList> ReadTableList(const std::string& db_path, const ScratchDirectory& scratch);

}  // namespace raftkv::tools::dump
