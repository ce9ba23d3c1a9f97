// The thread that handles what gRPC's own library serves: calls between members that are rare, such
// as joining and snapshots. What is frequent is on another thread (rpc/event_loop.h).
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

// The base class of all tags on a completion queue.
class Tag {
 public:
  virtual ~Tag() = default;
  // Called on the queue's thread when the operation has ended.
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
  // Waits until there are none, for at most a minute. Returns false if there still are some.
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
  // Counts everything that starts operations on the queue.
  OpenCalls* open() { return &open_; }

  // Call it after AddTo.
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
