#include "common/files/new_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>

namespace raftkv {

bool WriteAll(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return false;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

Status SyncFolder(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return SystemError("open " + path);
  // Some network file systems have no such sync, and say so with EINVAL.
  Status status = fsync(fd) == 0 || errno == EINVAL ? Status::Ok() : SystemError("sync " + path);
  close(fd);
  return status;
}

Status NewFile::Create(const std::string& temporary, mode_t mode) {
  path_ = temporary;
  unlink(path_.c_str());
  fd_ = open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  has_temporary_name_ = fd_ >= 0;
  return fd_ >= 0 ? Status::Ok() : SystemError("make " + path_);
}

Status NewFile::CreateUnnamed(const std::string& folder) {
  std::string name = folder + "/raftkv.XXXXXX";
  fd_ = mkostemp(name.data(), O_CLOEXEC);
  if (fd_ < 0) return SystemError("make a temporary file in " + folder);
  unlink(name.c_str());
  path_ = "/proc/self/fd/" + std::to_string(fd_);
  return Status::Ok();
}

Status NewFile::Write(std::string_view bytes) {
  size_ += std::ssize(bytes);
  return WriteAll(fd_, bytes) && WriteBack() ? Status::Ok() : SystemError("write " + path_);
}

// Sends the file to the disk in small pieces, and drops it from the page cache. Otherwise a member on
// this machine would wait behind it whenever it syncs its log, and lose its cached data.
bool NewFile::WriteBack() {
  constexpr off_t kPieceBytes = 256 << 10;
  constexpr off_t kInFlightBytes = 2 << 20;
  const off_t end = size_ / kPieceBytes * kPieceBytes;
  if (end <= sent_) return true;
  int result = sync_file_range(fd_, sent_, end - sent_, SYNC_FILE_RANGE_WRITE);
  sent_ = end;
  if (result == 0 && end > kInFlightBytes) {
    result = sync_file_range(fd_, 0, end - kInFlightBytes, SYNC_FILE_RANGE_WAIT_BEFORE);
    if (result == 0) posix_fadvise(fd_, 0, end - kInFlightBytes, POSIX_FADV_DONTNEED);
  }
  // The system reports a failed write only once, so the last sync would not see it.
  return result == 0 || errno == ENOSYS || errno == EOPNOTSUPP || errno == EINVAL;
}

Status NewFile::Truncate(off_t size) {
  sent_ = size_ = size;
  if (ftruncate(fd_, size) == 0 && lseek(fd_, size, SEEK_SET) == size) return Status::Ok();
  return SystemError("truncate " + path_);
}

Status NewFile::Publish(const std::string& path) {
  if (fsync(fd_) != 0) return SystemError("sync " + path_);
  RAFTKV_RETURN_IF_ERROR(PublishUnsynced(path));
  const size_t slash = path.rfind('/');
  return SyncFolder(slash == std::string::npos ? "." : path.substr(0, slash + 1));
}

Status NewFile::PublishUnsynced(const std::string& path) {
  // Some network file systems store a file only when it is closed, or can't rename an open one.
  if (close(std::exchange(fd_, -1)) != 0) return SystemError("write " + path_);
  if (std::rename(path_.c_str(), path.c_str()) != 0) return SystemError("rename to " + path);
  has_temporary_name_ = false;
  return Status::Ok();
}

void NewFile::Drop() {
  if (fd_ >= 0) close(std::exchange(fd_, -1));
  if (std::exchange(has_temporary_name_, false)) unlink(path_.c_str());
}

Status WriteNewFile(const std::string& path, std::string_view bytes, mode_t mode) {
  NewFile file;
  RAFTKV_RETURN_IF_ERROR(file.Create(path + ".part", mode));
  RAFTKV_RETURN_IF_ERROR(file.Write(bytes));
  return file.Publish(path);
}

}  // namespace raftkv
