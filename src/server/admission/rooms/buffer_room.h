// Limits the memory for the unfinished requests and unread responses of HTTP/2 connections.
#pragma once

#include <atomic>
#include <cstddef>

#include "server/admission/rooms/memory_hold.h"

namespace raftkv {

// Counts the buffers of one port, whose connections are spread over event loops. Thread-safe.
struct BufferRoom {
  void Count(size_t before, size_t after) {
    buffered_bytes.fetch_add(after - before, std::memory_order_relaxed);
  }
  // Returns whether a loop whose connections buffer `loop_bytes` must close the one that has the most.
  bool IsOverfull(size_t loop_bytes) const;
  // Returns whether `buffers` may grow by `bytes` for a large message, or notes a refusal.
  bool Admit(MemoryHold* buffers, size_t bytes, Holder holder) const;
  // Returns whether one connection may not buffer `bytes`, and if so notes a refusal.
  bool IsConnectionFull(size_t bytes, Holder holder) const {
    if (bytes <= connection_bytes_max) return false;
    NoteRefusal(holder);
    return true;
  }
  // Notes that a connection is closed or a call refused, because of what `holder` buffers.
  void NoteRefusal(Holder holder) const {
    memory->refusals().Note(Limit::kBufferMemory, holder.client);
  }

  // Returns whether a response is larger than the pool. It then borrows memory that the caches don't
  // use yet.
  bool HasBorrowed(size_t unsent_bytes) const { return unsent_bytes > memory->pool_bytes(); }
  // Returns whether such a response must be cancelled now, and if so notes a refusal.
  bool MustCancel(Holder holder) const;
  // Returns whether connections may keep empty buffers for speed. Those take ten times what is counted
  // for a connection, so this is true only while there are few clients.
  bool MayKeepSpares() const {
    return memory->used(MemoryBudget::kClients) < memory->limit_bytes() / 256;
  }

  size_t loops = 1;
  size_t bytes_max = size_t{2} << 30;
  size_t connection_bytes_max = 256 << 20;
  MemoryBudget* memory = StandaloneBudget();
  std::atomic<size_t> buffered_bytes{0};
};

}  // namespace raftkv
