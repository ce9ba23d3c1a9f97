// Runs the thread for the calls that gRPC's own library serves. These are the rare calls between
// members, such as joining and snapshots. Frequent calls run on another thread (rpc/event_loop.h).
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <thread>

#if defined(__SANITIZE_THREAD__)
#include <sanitizer/tsan_interface.h>
#endif

namespace raftkv::server {

// Receives the end of an operation on a completion queue. All tags derive from this class.
class Tag {
 public:
  virtual ~Tag() = default;
  // Handles the end of the operation, on the queue's thread.
  virtual void Proceed(bool ok) = 0;

  // Tell ThreadSanitizer, which can't see into gRPC, that Proceed runs after everything that
  // happened before the operation was started.
  void Given() {
#if defined(__SANITIZE_THREAD__)
    __tsan_release(this);
#endif
  }
  void Taken() {
#if defined(__SANITIZE_THREAD__)
    __tsan_acquire(this);
#endif
  }
};

// Counts the open calls and streams, including those that still wait for a client.
//
// gRPC aborts the process if an operation is started on a queue that was shut down. An open call
// may start one until its last event, and shutting down a server or stream does not wait for that.
// So the queue may be shut down only when this count is zero.
class OpenCalls {
 public:
  void Add() { open_.fetch_add(1); }
  void Remove() {
    if (open_.fetch_sub(1) != 1) return;
    std::lock_guard lock(mutex_);
    none_.notify_all();
  }
  // Waits until no call is open, for at most a minute. Returns false if there still are some.
  bool WaitForNone();

 private:
  std::atomic<int64_t> open_{0};
  std::mutex mutex_;
  std::condition_variable none_;
};

class GrpcLoop {
 public:
  GrpcLoop() = default;
  ~GrpcLoop();  // Stops.
  GrpcLoop(const GrpcLoop&) = delete;
  GrpcLoop& operator=(const GrpcLoop&) = delete;

  // Makes the builder's server use this loop. Call it once, before BuildAndStart.
  void AddTo(grpc::ServerBuilder* builder);
  grpc::ServerCompletionQueue* queue() { return queue_.get(); }
  // Returns the counter for everything that starts operations on the queue.
  OpenCalls* open() { return &open_; }

  // Starts the thread. Call it after AddTo.
  void Start();
  // Waits until all calls and streams have ended, then ends the thread. Before this, the server
  // must be shut down, and all pending answers given. Idempotent.
  void Stop();

 private:
  void Run();

  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  OpenCalls open_;
  std::thread thread_;
};

}  // namespace raftkv::server
