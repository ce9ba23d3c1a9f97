// Takes the bytes of a backup as they arrive: for a file, or for standard output.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::tools::ctl {

// After an error, which status() keeps, nothing more is written.
class BackupTarget {
 public:
  virtual ~BackupTarget() = default;

  virtual const Status& status() const = 0;
  virtual void Write(std::string_view bytes) = 0;
  // Says that Truncate won't drop what has been written but the last `unsettled` bytes, unless it drops
  // everything. The last 32 bytes, which may be the digest, are never settled.
  virtual void Settle(size_t /*unsettled*/) {}
  virtual void Truncate(uint64_t size) = 0;
};

// Returns whether `path` stands for standard output.
inline bool IsStandardOutput(const std::string& path) { return path == "-"; }

// Returns kInvalidArgument if standard output is a terminal.
Status CheckStandardOutputTakesBackup();

// Writes to a file descriptor what is settled. Holds back the SHA-256 at the end until Finish, so that
// a backup that has failed can't pass for a whole one.
class BackupPipe final : public BackupTarget {
 public:
  explicit BackupPipe(int fd);

  const Status& status() const override { return status_; }
  void Write(std::string_view bytes) override { held_ += bytes; }
  void Settle(size_t unsettled) override;
  // Fails if that would take back what has left.
  void Truncate(uint64_t size) override;

  // Checks the SHA-256, and writes the rest.
  Status Finish();

  uint64_t sent_bytes() const { return sent_bytes_; }

 private:
  void Send(size_t bytes);

  const int fd_;
  Status status_;
  std::string held_;
  uint64_t sent_bytes_ = 0;
  store::Sha256 digest_;  // of what was sent
};

}  // namespace raftkv::tools::ctl
