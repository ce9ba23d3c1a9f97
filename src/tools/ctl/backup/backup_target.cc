#include "tools/ctl/backup/backup_target.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "common/files/new_file.h"

namespace raftkv::tools::ctl {
namespace {

// Both raftkv's format and etcd's end with the SHA-256 of all before.
constexpr size_t kTrailingDigestBytes = 32;

}  // namespace

Status CheckStandardOutputTakesBackup() {
  if (isatty(STDOUT_FILENO) == 0) return Status::Ok();
  return InvalidArgument(
      "'-' is standard output, which is a terminal; send it to a file or a pipe, or name a file");
}

BackupPipe::BackupPipe(int fd) : fd_(fd) {
  // A reader that has gone is an error to report like any other.
  std::signal(SIGPIPE, SIG_IGN);
}

void BackupPipe::Settle(size_t unsettled) {
  const size_t kept = std::max(unsettled, kTrailingDigestBytes);
  if (held_.size() <= kept) return;
  digest_.Update(std::string_view(held_).substr(0, held_.size() - kept));
  Send(held_.size() - kept);
}

void BackupPipe::Truncate(uint64_t size) {
  if (size >= sent_bytes_) {
    held_.resize(size - sent_bytes_);
  } else if (status_.ok()) {
    status_ = {Code::kIoError, "standard output can't begin again"};
  }
}

Status BackupPipe::Finish() {
  Settle(0);
  RAFTKV_RETURN_IF_ERROR(status_);
  const bool is_whole = digest_.Digest() == held_;
  // A wrong digest leaves too. Without any, etcd's format would pass for a copy of its database.
  Send(held_.size());
  if (!is_whole) return {Code::kCorruption, "the backup does not end with its SHA-256"};
  RAFTKV_RETURN_IF_ERROR(status_);
  // Only a file can be synced.
  if (fsync(fd_) != 0 && errno != EINVAL && errno != EROFS) {
    return SystemError("sync standard output");
  }
  return Status::Ok();
}

void BackupPipe::Send(size_t bytes) {
  if (status_.ok() && !WriteAll(fd_, std::string_view(held_).substr(0, bytes))) {
    status_ = SystemError("write to standard output");
  }
  held_.erase(0, bytes);
  sent_bytes_ += bytes;
}

}  // namespace raftkv::tools::ctl
