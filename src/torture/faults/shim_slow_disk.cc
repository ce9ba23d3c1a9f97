// Loaded into a node (LD_PRELOAD) before any other shim: delays the calls on its data directory.
//
//   RAFTKV_TORTURE_DATA    the directory, absolute and without symbolic links
//   RAFTKV_TORTURE_DELAYS  the file with the delays (disk_delays.h)
#undef _FORTIFY_SOURCE  // would define some of these functions itself
#include <dlfcn.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include <climits>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>

#include "torture/faults/disk_delays.h"

namespace {

using raftkv::torture::DiskCall;
using raftkv::torture::DiskDelays;

// Both are null for calls that come before this library is initialized.
const char* const kData = std::getenv("RAFTKV_TORTURE_DATA");
DiskDelays* const kDelays =
    kData == nullptr ? nullptr : DiskDelays::Map(std::getenv(DiskDelays::kVariable));

bool IsSlow(DiskCall call) { return kDelays != nullptr && kDelays->Of(call).count() != 0; }

void Delay(DiskCall call, const char* file) {
  if (!IsSlow(call)) return;
  const std::string_view path = file;
  const std::string_view data = kData;
  if (path == data || (path.starts_with(data) && path[data.size()] == '/')) {
    kDelays->Wait(call, path);
  }
}

void Delay(DiskCall call, int fd) {
  if (!IsSlow(call)) return;
  std::array<char, 32> link{};
  std::array<char, PATH_MAX> path{};
  (void)std::snprintf(link.data(), link.size(), "/proc/self/fd/%d", fd);
  if (readlink(link.data(), path.data(), path.size() - 1) > 0) Delay(call, path.data());
}

}  // namespace

// NOLINTBEGIN: the C library's names and types.
#define PASS_ON(call, name, file, ...)                                                 \
  static const auto next = reinterpret_cast<decltype(&name)>(dlsym(RTLD_NEXT, #name)); \
  Delay(DiskCall::call, file);                                                         \
  return next(file __VA_OPT__(, ) __VA_ARGS__)

#define DEFINE_OPEN(name)                                                                \
  int name(const char* path, int flags, ...) {                                           \
    va_list rest;                                                                        \
    va_start(rest, flags);                                                               \
    const mode_t mode = (flags & (O_CREAT | O_TMPFILE)) != 0 ? va_arg(rest, mode_t) : 0; \
    va_end(rest);                                                                        \
    PASS_ON(kName, name, path, flags, mode);                                             \
  }                                                                                      \
  int __##name##_2(const char* path, int flags) { return name(path, flags); }

extern "C" {

int fsync(int fd) { PASS_ON(kSync, fsync, fd, ); }
int fdatasync(int fd) { PASS_ON(kSync, fdatasync, fd, ); }

ssize_t write(int fd, const void* from, size_t size) { PASS_ON(kWrite, write, fd, from, size); }
ssize_t writev(int fd, const iovec* from, int count) { PASS_ON(kWrite, writev, fd, from, count); }
ssize_t pwrite(int fd, const void* from, size_t size, off_t at) {
  PASS_ON(kWrite, pwrite, fd, from, size, at);
}
ssize_t pwrite64(int fd, const void* from, size_t size, off64_t at) {
  return pwrite(fd, from, size, at);
}
int ftruncate(int fd, off_t size) { PASS_ON(kWrite, ftruncate, fd, size); }
int fallocate(int fd, int mode, off_t at, off_t size) {
  PASS_ON(kWrite, fallocate, fd, mode, at, size);
}

ssize_t read(int fd, void* to, size_t size) { PASS_ON(kRead, read, fd, to, size); }
ssize_t pread(int fd, void* to, size_t size, off_t at) { PASS_ON(kRead, pread, fd, to, size, at); }
ssize_t pread64(int fd, void* to, size_t size, off64_t at) { return pread(fd, to, size, at); }

// Fortified code calls these where it knows the buffer's size. They bypass read and pread.
ssize_t __read_chk(int fd, void* to, size_t size, size_t room) {
  PASS_ON(kRead, __read_chk, fd, to, size, room);
}
ssize_t __pread_chk(int fd, void* to, size_t size, off_t at, size_t room) {
  PASS_ON(kRead, __pread_chk, fd, to, size, at, room);
}
ssize_t __pread64_chk(int fd, void* to, size_t size, off64_t at, size_t room) {
  return __pread_chk(fd, to, size, at, room);
}

DEFINE_OPEN(open)
DEFINE_OPEN(open64)
int rename(const char* from, const char* to) { PASS_ON(kName, rename, from, to); }
int link(const char* from, const char* to) { PASS_ON(kName, link, from, to); }
int unlink(const char* path) { PASS_ON(kName, unlink, path, ); }
int remove(const char* path) { PASS_ON(kName, remove, path, ); }
int mkdir(const char* path, mode_t mode) { PASS_ON(kName, mkdir, path, mode); }

}  // extern "C"
// NOLINTEND
