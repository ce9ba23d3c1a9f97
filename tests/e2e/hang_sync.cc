// To be preloaded into a node: its syncs wait for as long as somebody else holds a lock on the file
// that HANG_SYNC names. A disk that does not answer, without an error, and a node that goes on.
// With HANG_SYNC_SUFFIX, only the syncs of files whose name ends so wait.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace {

bool Hangs(int synced) {
  const char* const suffix = std::getenv("HANG_SYNC_SUFFIX");
  if (suffix == nullptr) return true;
  std::error_code error;
  const std::string link = "/proc/self/fd/" + std::to_string(synced);
  return std::filesystem::read_symlink(link, error).native().ends_with(suffix);
}

void WaitForTheDisk(int synced) {
  const char* const path = std::getenv("HANG_SYNC");
  if (path == nullptr || !Hangs(synced)) return;
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  flock(fd, LOCK_SH);
  close(fd);
}

using Sync = int (*)(int);

}  // namespace

extern "C" {

int fdatasync(int fd) {
  static const auto real = reinterpret_cast<Sync>(dlsym(RTLD_NEXT, "fdatasync"));
  WaitForTheDisk(fd);
  return real(fd);
}

int fsync(int fd) {
  static const auto real = reinterpret_cast<Sync>(dlsym(RTLD_NEXT, "fsync"));
  WaitForTheDisk(fd);
  return real(fd);
}

}  // extern "C"
