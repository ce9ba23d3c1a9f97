// Loaded into the nodes (LD_PRELOAD) by raftkv-powercut --drop-sync: takes out the syncs of the files and
// folders whose name matches the pattern in RAFTKV_POWERCUT_DROP_SYNC.
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace {

int SyncUnlessDropped(long call, int file) {
  static const char* const pattern = std::getenv("RAFTKV_POWERCUT_DROP_SYNC");
  std::error_code unknown;
  const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), unknown);
  if (pattern == nullptr || fnmatch(pattern, path.filename().c_str(), 0) != 0) {
    return static_cast<int>(syscall(call, file));
  }
  // Tells the tool that the pattern fits something.
  close(open("/tmp/dropped-a-sync", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  return 0;
}

}  // namespace

extern "C" int fsync(int file) { return SyncUnlessDropped(SYS_fsync, file); }
extern "C" int fdatasync(int file) { return SyncUnlessDropped(SYS_fdatasync, file); }
