// Provides temporary space for commands that need a database to write to, so that the original is
// not changed.
#pragma once

#include <memory>
#include <string>

#include "common/files/new_file.h"
#include "common/status.h"

namespace raftkv::tools {

// Returns `parent`. If that is empty, returns $TMPDIR, or else /tmp.
std::string ScratchParent(const std::string& parent);

// Makes a file without a name in ScratchParent(parent).
StatusOr<std::unique_ptr<NewFile>> MakeScratchFile(const std::string& parent);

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

}  // namespace raftkv::tools
