// Keeps small reads from waiting behind large ones.
//
// Nothing in a request says how large a range is. So every read begins in the lane for small work,
// which also serves single keys, renewals, logins and status calls. A read that turns out to be large
// gives up there, and begins again in a lane of its own.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>

#include "common/worker_pool.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::server {

// Thread-safe; no function blocks.
class ReadLanes {
 public:
  // The most that a read may scan in the lane for small work. Either takes about half a millisecond.
  static constexpr size_t kSmallKeysMax = 1024;
  static constexpr size_t kSmallBytesMax = 128 << 10;

  struct Job {
    // Reads, passing its argument on to the store, and keeps the result. May be called twice.
    std::function<void(const store::MayGoOn&)> read;
    // Uses the result of the last read. Called once.
    std::function<void()> done;
    // Ends the scans with kCancelled once it is set. May be null; must live until `done` is called.
    const std::atomic<bool>* client_left = nullptr;
    bool is_large = false;  // skips the try in the lane for small work
  };

  // The pools must outlive this object, and `large` must be stopped after `small`.
  ReadLanes(WorkerPool* small, WorkerPool* large) : small_(small), large_(large) {}

  void Run(Job job) const;

 private:
  void RunLarge(Job job) const;

  WorkerPool* const small_;
  WorkerPool* const large_;
};

}  // namespace raftkv::server
