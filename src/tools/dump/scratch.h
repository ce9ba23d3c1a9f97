// Provides temporary space for commands that need a database to write to, so that the original is
// not changed.
#pragma once

#include <memory>
#include <string>

#include "common/status.h"

namespace raftkv::tools::dump {

// Owns a temporary directory, and removes it with all its contents when this object is destroyed.
class ScratchDirectory {
 public:
  // Makes a new directory in `parent`. If `parent` is empty, uses $TMPDIR, or else /tmp.
  static StatusOr<std::unique_ptr<ScratchDirectory>> Make(const std::string& parent);
  ~ScratchDirectory();
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;

  const std::string& path() const { return path_; }

 private:
  explicit ScratchDirectory(std::string path) : path_(std::move(path)) {}
  const std::string path_;
};

// Makes a directory. Returns kIoError if it can't be made or already exists.
Status MakeDirectory(const std::string& path);

// Copies a file. Makes a hard link instead for a table or a blob file, where that is possible.
Status CopyFile(const std::string& from, const std::string& to);

// Copies the database in `db_path` to `copy_path`, which must not exist. SST and blob files never
// change once written, so they are hard-linked if both paths are on one file system. All other
// files are copied, because opening the database may append to them or truncate them.
Status CopyDatabase(const std::string& db_path, const std::string& copy_path);

}  // namespace raftkv::tools::dump
