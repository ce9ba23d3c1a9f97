// raftkv-torture-disk DIRECTORY MOUNTPOINT: a FUSE file system that passes every call on to
// DIRECTORY, until SIGTERM.
//
// The shim (shim.cc) sees only calls through the C library, which programs in Go don't use. So such
// a node keeps its data here, and the shim is loaded into this program instead. Calls are as slow
// as disk_delays.h says.
//
// Changes of names are durable at once. Many programs rely on a file system's journal for that, and
// must not be blamed for a loss that would not happen on ext4 or XFS.
#define FUSE_USE_VERSION 31
#include <dirent.h>
#include <fcntl.h>
#include <fuse.h>
#include <fuse_lowlevel.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "torture/faults/disk_delays.h"

namespace {

using raftkv::torture::DiskCall;
using raftkv::torture::DiskDelays;

std::string root;

void Delay(DiskCall call, const char* path) {
  static DiskDelays* const delays = DiskDelays::Map(std::getenv(DiskDelays::kVariable));
  if (delays != nullptr) delays->Wait(call, path == nullptr ? "" : path);
}

std::string Real(const char* path) { return root + path; }
int Descriptor(const fuse_file_info* file) { return static_cast<int>(file->fh); }
int Result(ssize_t result) { return result < 0 ? -errno : static_cast<int>(result); }

// Syncs the directory that holds `path`, and returns the result of the call that changed it.
int NameChanged(const char* path, int returned) {
  const int result = Result(returned);
  Delay(DiskCall::kName, path);
  const std::string real = Real(path);
  const int fd = open(real.substr(0, real.rfind('/')).c_str(), O_RDONLY | O_DIRECTORY);
  fsync(fd);
  close(fd);
  return result;
}

int Open(const char* path, mode_t mode, fuse_file_info* file) {
  if ((file->flags & O_CREAT) == 0) Delay(DiskCall::kName, path);
  // FUSE's buffers are not aligned for O_DIRECT. For O_SYNC, the kernel calls Sync after each write.
  const int opened = open(Real(path).c_str(), file->flags & ~(O_DIRECT | O_SYNC), mode);
  const int fd = (file->flags & O_CREAT) != 0 ? NameChanged(path, opened) : Result(opened);
  file->fh = static_cast<uint64_t>(fd);
  return fd < 0 ? fd : 0;
}

int Sync(const char* path, int, fuse_file_info* file) {
  Delay(DiskCall::kSync, path);
  if (std::getenv("RAFTKV_TORTURE_LIE") != nullptr) return 0;
  // The shim does not see the first call, which takes the time. So a power cut can come during it.
  if (syscall(SYS_fdatasync, Descriptor(file)) != 0) return -errno;
  if (fuse_session_exited(fuse_get_session(fuse_get_context()->fuse)) != 0) return -EIO;
  return Result(fdatasync(Descriptor(file)));
}

int List(const char* path, void* list, fuse_fill_dir_t add, off_t, fuse_file_info*,
         fuse_readdir_flags) {
  DIR* const directory = opendir(Real(path).c_str());
  if (directory == nullptr) return -errno;
  while (const dirent* entry = readdir(directory)) add(list, entry->d_name, nullptr, 0, {});
  return Result(closedir(directory));
}

fuse_operations Operations() {
  using Path = const char*;
  using File = fuse_file_info*;
  fuse_operations on{};
  on.getattr = [](Path path, struct stat* info, File) {
    return Result(lstat(Real(path).c_str(), info));
  };
  on.statfs = [](Path, struct statvfs* info) { return Result(statvfs(root.c_str(), info)); };
  on.chmod = [](Path path, mode_t mode, File) { return Result(chmod(Real(path).c_str(), mode)); };
  on.utimens = [](Path path, const timespec* times, File) {
    return Result(utimensat(AT_FDCWD, Real(path).c_str(), times, 0));
  };
  on.readdir = List;
  on.mkdir = [](Path path, mode_t mode) {
    return NameChanged(path, mkdir(Real(path).c_str(), mode));
  };
  on.rmdir = [](Path path) { return NameChanged(path, rmdir(Real(path).c_str())); };
  on.unlink = [](Path path) { return NameChanged(path, unlink(Real(path).c_str())); };
  on.link = [](Path from, Path to) {
    return NameChanged(to, link(Real(from).c_str(), Real(to).c_str()));
  };
  on.rename = [](Path from, Path to, unsigned flags) {
    return NameChanged(to,
                       renameat2(AT_FDCWD, Real(from).c_str(), AT_FDCWD, Real(to).c_str(), flags));
  };
  on.create = Open;
  on.open = [](Path path, File file) { return Open(path, 0, file); };
  on.release = [](Path, File file) { return Result(close(Descriptor(file))); };
  on.read = [](Path path, char* bytes, size_t size, off_t at, File file) {
    Delay(DiskCall::kRead, path);
    return Result(pread(Descriptor(file), bytes, size, at));
  };
  on.write = [](Path path, const char* bytes, size_t size, off_t at, File file) {
    Delay(DiskCall::kWrite, path);
    return Result(pwrite(Descriptor(file), bytes, size, at));
  };
  on.truncate = [](Path path, off_t size, File) {
    return Result(truncate(Real(path).c_str(), size));
  };
  on.fallocate = [](Path, int mode, off_t at, off_t size, File file) {
    return Result(fallocate(Descriptor(file), mode, at, size));
  };
  on.fsync = Sync;
  return on;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("raftkv-torture-disk: only raftkv-torture runs this program\n", stderr);
    return 2;
  }
  root = argv[1];
  prctl(PR_SET_PDEATHSIG, SIGTERM);  // SIGKILL would leave the mount behind
  unsetenv("LD_PRELOAD");            // libfuse may run fusermount3
  fuse_args arguments = FUSE_ARGS_INIT(1, argv);
  const fuse_operations operations = Operations();
  fuse* const disk = fuse_new(&arguments, &operations, sizeof operations, nullptr);
  // Unlike with fuse_main, the handlers stay: a second SIGTERM must not prevent the unmount.
  if (disk == nullptr || fuse_set_signal_handlers(fuse_get_session(disk)) != 0 ||
      fuse_mount(disk, argv[2]) != 0) {
    return 1;
  }
  if (std::getenv("RAFTKV_TORTURE_LOG") != nullptr) {
    fuse_loop(disk);  // has one thread, so a power cut (SIGTERM) takes effect between two calls
  } else {
    fuse_loop_mt(disk, 0);  // so that a slow call holds up no other
  }
  signal(SIGTERM, SIG_IGN);
  fuse_unmount(disk);
  fuse_destroy(disk);
  return 0;
}
