#include "etcd/input_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace raftkv::etcd {

StatusOr<std::unique_ptr<InputFile>> InputFile::Open(const std::string& path,
                                                     const std::string& name) {
  // Without O_NONBLOCK, opening a named pipe would wait for a writer.
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return SystemError("open " + path);
  std::unique_ptr<InputFile> file(new InputFile(fd, name.empty() ? path : name));
  struct stat info = {};
  if (fstat(fd, &info) != 0) return SystemError("examine " + path);
  if (!S_ISREG(info.st_mode)) {
    return InvalidArgument(path + (S_ISDIR(info.st_mode)
                                       ? " is a directory, not a file"
                                       : " is not a regular file; save it in one"));
  }
  file->size_ = static_cast<uint64_t>(info.st_size);
  file->modified_s_ = info.st_mtime;
  return file;
}

InputFile::~InputFile() { close(fd_); }

Status InputFile::Read(uint64_t offset, uint64_t size, std::string* bytes) const {
  if (!reads_zeros_ && (offset > size_ || size > size_ - offset)) {
    return Damaged("it is cut off after " + std::to_string(size_) + " bytes");
  }
  bytes->resize(size);
  for (uint64_t done = 0; done < size;) {
    const ssize_t got =
        pread(fd_, bytes->data() + done, size - done, static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (reads_zeros_ && (got == 0 || (got < 0 && (errno == EIO || errno == EBADMSG)))) {
      constexpr uint64_t kPageBytes = 4096;
      const uint64_t zeros = std::min(size - done, kPageBytes - (offset + done) % kPageBytes);
      bytes->replace(done, zeros, zeros, '\0');
      done += zeros;
      continue;
    }
    if (got < 0) return SystemError("read " + name_);
    if (got == 0) return {Code::kIoError, name_ + " has shrunk while it was read"};
    done += static_cast<uint64_t>(got);
  }
  return Status::Ok();
}

bool InputFile::LockAgainstWriter() const {
  return flock(fd_, LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

Status InputFile::Damaged(const std::string& what) const {
  return {Code::kCorruption, name_ + " is damaged: " + what};
}

}  // namespace raftkv::etcd
