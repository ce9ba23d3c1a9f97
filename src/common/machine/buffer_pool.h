// Keeps large buffers for a moment after their use.
//
// The allocator returns large blocks to the kernel at once. Getting new pages is then the largest cost
// of a huge response, and a list in pages would pay it for each page.
#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "common/machine/mutex.h"

namespace raftkv {

// It must be owned by a shared_ptr. Thread-safe.
class BufferPool : public std::enable_shared_from_this<BufferPool> {
 public:
  using Time = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::seconds kKeptFor{3};

  // Returns an empty string with this capacity.
  std::string Take(size_t capacity);
  // The buffer comes back to the pool when the last copy of the result is gone.
  std::shared_ptr<const std::string> Share(std::string buffer);
  // Frees the buffers that have not been used for a while. Call it regularly.
  void FreeUnused(Time now);

  size_t bytes() const;

 private:
  struct Unused {
    std::string buffer;
    std::optional<Time> since = std::nullopt;  // set by the next FreeUnused
  };

  mutable Mutex mutex_;
  std::list<Unused> unused_ RAFTKV_GUARDED_BY(mutex_);  // newest first
};

}  // namespace raftkv
