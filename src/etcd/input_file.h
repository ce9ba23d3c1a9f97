// Reads a file at any offset, and never changes it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "common/status.h"

namespace raftkv::etcd {

class InputFile {
 public:
  // Messages call the file `name`, or else by its path.
  static StatusOr<std::unique_ptr<InputFile>> Open(const std::string& path,
                                                   const std::string& name = "");
  ~InputFile();
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;

  const std::string& name() const { return name_; }
  uint64_t size() const { return size_; }
  int64_t modified_s() const { return modified_s_; }

  // Replaces `bytes`. Returns kCorruption if the file ends before.
  Status Read(uint64_t offset, uint64_t size, std::string* bytes) const;
  // Makes Read return zeros for sectors that the disk can't read, and beyond the end of the file.
  void ReadDamageAsZeros() { reads_zeros_ = true; }
  // Takes a shared lock, until the file is closed. Returns false if a writer holds the lock.
  bool LockAgainstWriter() const;

  // Returns the kCorruption error that says `what` is wrong with this file.
  Status Damaged(const std::string& what) const;

 private:
  InputFile(int fd, std::string name) : fd_(fd), name_(std::move(name)) {}

  const int fd_;
  const std::string name_;
  uint64_t size_ = 0;
  int64_t modified_s_ = 0;
  bool reads_zeros_ = false;
};

}  // namespace raftkv::etcd
