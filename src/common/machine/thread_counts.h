// Says how many threads of each kind a node runs on so many processors.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace raftkv {

struct ThreadCounts {
  size_t processors = 2;

  // Each thread holds buffers, free memory and the request that it works on. So a node uses only as
  // many processors as its memory limit can feed.
  static ThreadCounts Within(size_t available, uint64_t limit_bytes) {
    constexpr uint64_t kBytesPerProcessor = 32 << 20;
    return {std::min(available, std::max<size_t>(limit_bytes / kBytesPerProcessor, 2))};
  }

  // 0: clients share Raft's loop, because with so few processors a second loop would only add work.
  size_t client_loops() const {
    return processors <= 2 ? 0 : std::clamp<size_t>(processors / 2, 2, 32);
  }
  // The most threads of each pool for reads, passwords or handshakes.
  size_t pool() const { return std::clamp<size_t>(processors / 2, 2, 32); }
  // Scans get half of the processors, so that Raft and small work always find a free one.
  size_t scans() const { return std::clamp<size_t>(processors / 2, 1, 8); }
};

}  // namespace raftkv
