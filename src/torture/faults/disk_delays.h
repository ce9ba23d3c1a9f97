// Says how slow a node's disk is, in a file that the node shares with whoever injects the fault.
// tests/e2e/harness/slow_disk.py knows the layout too.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <thread>

namespace raftkv::torture {

// kName stands for opening, creating, renaming and deleting files.
enum class DiskCall : uint8_t { kSync, kWrite, kRead, kName };

struct DiskDelays {
  static constexpr const char* kVariable = "RAFTKV_TORTURE_DELAYS";  // names the file
  static constexpr std::chrono::hours kHang{24};

  // Maps the file, which must have the size of this struct. Returns null if there is none.
  static DiskDelays* Map(const char* path) {
    if (path == nullptr) return nullptr;
    // Not open(), which the caller may have replaced.
    const int fd = static_cast<int>(syscall(SYS_openat, AT_FDCWD, path, O_RDWR | O_CLOEXEC));
    if (fd < 0) return nullptr;
    void* map = mmap(nullptr, sizeof(DiskDelays), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    return map == MAP_FAILED ? nullptr : static_cast<DiskDelays*>(map);
  }

  std::chrono::microseconds Of(DiskCall call) const {
    return std::chrono::microseconds(microseconds[static_cast<size_t>(call)]);
  }

  // Waits as long as a call on the file `path` has to. A change of the delay applies at once.
  void Wait(DiskCall call, std::string_view path) {
    using Clock = std::chrono::steady_clock;
    constexpr Clock::duration kLookEvery = std::chrono::milliseconds(10);
    if (Of(call).count() == 0 || !path.ends_with(suffix.data())) return;
    ++delayed_calls;
    const Clock::time_point begin = Clock::now();
    while (Clock::now() < begin + Of(call)) {
      std::this_thread::sleep_for(std::min(begin + Of(call) - Clock::now(), kLookEvery));
    }
  }

  std::array<std::atomic<int64_t>, 4> microseconds;  // by DiskCall
  std::atomic<int64_t> delayed_calls;
  std::array<char, 24> suffix;  // only files whose names end with this C string are slow
};

}  // namespace raftkv::torture
