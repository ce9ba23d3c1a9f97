// Opens a node's data directory. raftkvd, the simulator and the dump tool all do it this way, so they
// agree on what counts as damage.
#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "common/status.h"
#include "datadir/recovery.h"
#include "store/engine/engine.h"
#include "store/files/wal_scanner.h"

namespace raftkv::datadir {

enum class Purpose {
  // Opens the database for writing, and recovers the node's state.
  kStart,
  // Opens it read-only and skips recovery, so that a directory that a start would refuse can be
  // examined. Call Recover to learn whether a start would succeed.
  kInspect,
};

struct OpenOptions {
  std::string path;
  Purpose purpose = Purpose::kStart;
  store::EngineOptions engine = {};  // Open overwrites `path` and `wal_recovery`
  std::stop_token stop = {};         // interrupts long reads; the result is then kCancelled
};

struct Directory {
  store::WalScan scan;
  std::unique_ptr<store::Engine> engine;
  Recovered recovered;  // empty for kInspect; uses the engine
  double recovery_seconds = 0;
};

// Returns the path of the database in the data directory `path`.
inline std::string DatabasePath(const std::string& path) { return path + "/db"; }

// Checks the files of the database, which must exist, and opens it. Takes no lock. A node calls
// BeginRun next. Errors say what to do; kCorruption means damage.
StatusOr<Directory> Open(const OpenOptions& options);

// Brings a directory that was opened for kStart to today's format. Call it only when the start is decided,
// so that a directory that is refused still suits the version that wrote it.
Status MigrateIfOld(const std::stop_token& stop, Directory* directory);

}  // namespace raftkv::datadir
