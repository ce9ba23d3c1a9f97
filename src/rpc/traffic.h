// Counts the bytes of the gRPC messages of one server, as they travel, without headers.
#pragma once

#include <atomic>
#include <cstdint>

namespace raftkv::rpc {

// One thread adds to it, which needs no locked instruction. Any thread may read it.
class ByteCount {
 public:
  void Add(uint64_t bytes) { total_.store(total() + bytes, std::memory_order_relaxed); }
  uint64_t total() const { return total_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> total_{0};
};

struct Traffic {
  ByteCount received;
  ByteCount sent;
};

}  // namespace raftkv::rpc
