// Keeps a file in this process's memory, for libraries that read certificates and keys only from a
// path. That way, keys are never written to a disk.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::tls {

class MemoryFile {
 public:
  // Creates no file yet; the first Set does. The file is never closed, even when this object is
  // destroyed, because gRPC's threads may read the path after the last connection has ended. If the
  // file were closed, the path could by then belong to another file.
  MemoryFile() = default;
  MemoryFile(const MemoryFile&) = delete;
  MemoryFile& operator=(const MemoryFile&) = delete;

  // Replaces the content. A reader that opens the path gets either the old content or the new one,
  // never a mixture.
  Status Set(const std::string& content);
  // Returns the path, which only this process can open, or "" before the first Set.
  std::string path() const;

 private:
  int fd_ = -1;
};

}  // namespace raftkv::tls
