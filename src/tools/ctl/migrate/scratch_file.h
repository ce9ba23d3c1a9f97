// Provides a temporary file without a name, which is gone however the process ends.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <string>

#include "common/status.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::ctl {

class ScratchFile {
 public:
  // Makes the file in ScratchParent(parent).
  static StatusOr<std::unique_ptr<ScratchFile>> Make(const std::string& parent) {
    const std::string directory = ScratchParent(parent);
    std::string name = directory + "/raftkvctl.XXXXXX";
    const int fd = mkstemp(name.data());
    if (fd < 0) return SystemError("make a file in " + directory + " (see --scratch-dir)");
    unlink(name.c_str());
    return std::unique_ptr<ScratchFile>(new ScratchFile(fd));
  }
  ~ScratchFile() { close(fd_); }
  ScratchFile(const ScratchFile&) = delete;
  ScratchFile& operator=(const ScratchFile&) = delete;

  int fd() const { return fd_; }
  // Returns a path by which this process can open the file again.
  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_); }

 private:
  explicit ScratchFile(int fd) : fd_(fd) {}

  const int fd_;
};

}  // namespace raftkv::tools::ctl
