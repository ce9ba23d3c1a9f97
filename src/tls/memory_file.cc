#include "tls/memory_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/files/new_file.h"

namespace raftkv::tls {

Status MemoryFile::Set(const std::string& content) {
  const int fd = memfd_create("certificates", MFD_CLOEXEC);
  if (fd < 0) return SystemError("keep certificates in memory");
  if (!WriteAll(fd, content)) {
    const Status status = SystemError("keep certificates in memory");
    close(fd);
    return status;
  }
  if (fd_ < 0) {
    fd_ = fd;
    return Status::Ok();
  }
  // The path contains the descriptor's number, which refers to the new file from here on.
  const int replaced = dup3(fd, fd_, O_CLOEXEC);
  const Status status = replaced < 0 ? SystemError("replace certificates") : Status::Ok();
  close(fd);
  return status;
}

std::string MemoryFile::path() const {
  return fd_ < 0 ? "" : "/proc/self/fd/" + std::to_string(fd_);
}

}  // namespace raftkv::tls
