// Opens a node's data directory without changing it.
#pragma once

#include <memory>
#include <string>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/files/wal_scanner.h"

namespace raftkv::tools::dump {

// Gives read-only access to an opened data directory. Not thread-safe.
class NodeDirectory {
 public:
  // Opens `path`, the node's --data-dir. Scans the WAL files before RocksDB sees them. kCorruption
  // means that damage was found. Any other error says why the directory could not be examined:
  // kNotFound (no such directory, or not a node's), kFailedPrecondition (a node is running in it,
  // or its format is newer).
  static StatusOr<std::unique_ptr<NodeDirectory>> Open(const std::string& path);

  // Works like Open, even while a node runs in the directory. Uses a secondary instance of RocksDB,
  // which keeps its own info log in the directory `scratch`. The instance sees the log and
  // raft_meta as of the opening. It sees only the flushed part of the applied state, which may be
  // minutes old. scan() is not available.
  static StatusOr<std::unique_ptr<NodeDirectory>> OpenLive(const std::string& path,
                                                           const std::string& scratch);

  // Checks that `path` is a node's directory and that no node runs in it. Returns kNotFound or
  // kFailedPrecondition as Open does. It is meant for commands that continue when a directory can't
  // be opened as a whole.
  static Status CheckStopped(const std::string& path);

  // Returns kFailedPrecondition if a node runs in the directory. Takes no lock, so that it can't
  // make a node's start fail. Call it again at the end, to check that no node has started in the
  // meantime.
  Status CheckNotRunning() const { return CheckNotRunning(path_); }
  static Status CheckNotRunning(const std::string& path);

  const std::string& path() const { return path_; }
  std::string db_path() const { return path_ + "/db"; }
  bool live() const { return live_; }
  const store::WalScan& scan() const { return scan_; }
  store::Engine* engine() const { return engine_.get(); }

 private:
  NodeDirectory() = default;

  std::string path_;
  bool live_ = false;
  store::WalScan scan_;
  std::unique_ptr<store::Engine> engine_;
};

}  // namespace raftkv::tools::dump
