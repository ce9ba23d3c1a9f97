// Locks a data directory, so that only one node uses it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/status.h"

namespace raftkv::store {

// Locks the file <data-dir>/raftkv.lock. A running node holds the lock from before it looks into
// its data directory until after its database is closed. RocksDB's own LOCK file covers only the
// database, and only while it is open.
//
// This is an open-file-description lock (fcntl F_OFD_SETLK). The kernel releases it however the
// process dies, and it also keeps out a second holder in the same process. Unlike flock, it can be
// queried without being taken, so a tool that queries the lock never makes a node's start fail.
class DirectoryLock {
 public:
  // Takes the lock; `data_dir` must exist. Returns kFailedPrecondition, naming the holder's
  // process, when the lock is already taken. Returns kIoError when the lock file can't be made.
  static StatusOr<std::unique_ptr<DirectoryLock>> Acquire(const std::string& data_dir);

  // Returns the id of the process that holds the lock: nothing when nobody does or there is no lock
  // file, 0 when the id can't be read. Changes nothing.
  static StatusOr<std::optional<int64_t>> Holder(const std::string& data_dir);

  ~DirectoryLock();
  DirectoryLock(const DirectoryLock&) = delete;
  DirectoryLock& operator=(const DirectoryLock&) = delete;

 private:
  explicit DirectoryLock(int fd) : fd_(fd) {}
  int fd_;
};

}  // namespace raftkv::store
