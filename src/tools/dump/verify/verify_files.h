// Checks, for `verify`, the files that a start reads before RocksDB reads anything: the data
// directory's own files, CURRENT, the MANIFEST, and the WAL files.
#pragma once

#include <optional>
#include <string>

#include "store/files/wal_scanner.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

struct FilesVerified {
  // Whether the database may be opened. If so, RocksDB shows the data as it was stored, up to any
  // damage in the WAL.
  bool may_open = false;
  bool wal_is_whole = true;  // a torn tail does not count as damage
  store::WalRecovery recovery = store::WalRecovery::kClean;
};

// Checks the files in `path`, which is the node's --data-dir and contains db. Checks the MANIFEST
// and the WAL with the same code as a start. Never aborts.
FilesVerified VerifyFiles(const std::string& path, Findings* findings);

}  // namespace raftkv::tools::dump
