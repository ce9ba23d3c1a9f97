// Lets the space of many deleted files be freed gradually.
//
// Freeing gigabytes at once delays all other reads and syncs for seconds, above all where the file system
// discards freed blocks. The kernel frees a deleted file only once nothing maps it. A mapping needs no
// file descriptor, and a crash leaves nothing behind.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace raftkv::store {

// Not thread-safe. The destructor lets go of all files at once.
class HeldFiles {
 public:
  // Call this before the file is deleted. A file that can't be mapped is left out.
  void Add(const std::string& path);

  // Lets go of the files one by one, at `bytes_per_second`, which must not be 0 if there are any.
  // Waits between them by calling `pause` with short times. If that returns false, the rest go at once.
  void Release(uint64_t bytes_per_second,
               const std::function<bool(std::chrono::microseconds)>& pause);

 private:
  struct File {
    std::shared_ptr<void> mapping;
    uint64_t bytes = 0;
  };

  std::vector<File> files_;
};

}  // namespace raftkv::store
