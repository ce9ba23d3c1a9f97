// Writes a file so that it is either whole or absent, also after a power failure. After an error,
// errno is that of the call that failed.
//
// The files that the simulator must see go through RocksDB's file system: see store::ReplaceFile.
#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv {

// Writes all of `bytes`, and returns false if it could not. Safe to call in a signal handler.
bool WriteAll(int fd, std::string_view bytes);

// Makes a folder's entries durable.
Status SyncFolder(const std::string& path);

// Removes what was written, unless Publish has given it its name. Not thread-safe.
class NewFile {
 public:
  NewFile() = default;
  ~NewFile() { Drop(); }
  NewFile(const NewFile&) = delete;
  NewFile& operator=(const NewFile&) = delete;

  // Begins the file under a temporary name, which a killed process may have left behind.
  Status Create(const std::string& temporary, mode_t mode = 0600);
  // Begins a file without a name in `folder`, of which not even a kill leaves anything.
  Status CreateUnnamed(const std::string& folder);

  Status Write(std::string_view bytes);
  Status Truncate(off_t size);
  // Syncs the file, renames it to `path` in the same folder, and syncs the folder.
  Status Publish(const std::string& path);
  // Only renames it, so a power failure may leave a damaged file at `path`.
  Status PublishUnsynced(const std::string& path);
  void Drop();

  int fd() const { return fd_; }
  // Returns a path at which this process can read the unfinished file.
  const std::string& path() const { return path_; }

 private:
  bool WriteBack();

  int fd_ = -1;
  std::string path_;
  bool has_temporary_name_ = false;
  off_t size_ = 0;
  off_t sent_ = 0;  // the disk has been asked to write everything before this offset
};

// Makes or replaces a small file. Its permissions never exceed `mode`.
Status WriteNewFile(const std::string& path, std::string_view bytes, mode_t mode);

}  // namespace raftkv
