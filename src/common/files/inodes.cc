#include "common/files/inodes.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace raftkv {

int OpenUnnamedFile(const std::string& directory) {
  return open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
}

std::optional<Inodes> CountInodes(const std::string& directory) {
  // Flushes and merges need a few files at a time. The rest is for a neighbour that goes on.
  constexpr uint64_t kReserveMax = 256;
  struct statvfs disk{};
  if (statvfs(directory.c_str(), &disk) != 0 || disk.f_files == 0) return std::nullopt;
  if (disk.f_favail == 0) {
    // Some network file systems always say 0.
    const int trial = OpenUnnamedFile(directory);
    const bool is_full = trial < 0 && errno == ENOSPC;
    if (trial >= 0) close(trial);
    if (!is_full) return std::nullopt;
  }
  return Inodes{disk.f_favail, std::min<uint64_t>(disk.f_files / 8, kReserveMax)};
}

}  // namespace raftkv
