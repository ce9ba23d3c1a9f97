// Runs streams on a completion queue, with callbacks like those of gRPC's reactors. At most one
// read and one write may run at a time. The last callback is OnDone, when nothing is running any
// more.
//
// gRPC's own reactors are not used because they start additional threads that wait for the network.
//
// Operations may be started on any thread; callbacks run on the queue's thread.
#pragma once

#include <grpcpp/grpcpp.h>
#include <grpcpp/support/async_stream.h>

#include <atomic>

#include "server/net/grpc_loop.h"

namespace raftkv::server {

// Implements the server's end of a bidirectional stream.
template <typename Request, typename Response, typename Context = grpc::ServerContext>
class ServerStream {
 public:
  explicit ServerStream(OpenCalls* open) : open_(open) { open_->Add(); }
  virtual ~ServerStream() = default;

  // Waits for a call. `request` is the generated Request<Method>, bound to its queues. Then
  // OnCalled runs, or only OnDone if the server was shut down before a call came.
  template <typename RequestMethod>
  void Accept(const RequestMethod& request) {
    request(&context_, &stream_, static_cast<void*>(Begin(&accept_)));
  }

  Context& context() { return context_; }

  void StartRead(Request* request) { stream_.Read(request, Begin(&read_)); }
  void StartWrite(const Response* response) { stream_.Write(*response, Begin(&write_)); }
  // Writes and ends the stream. OnDone follows, without OnWriteDone.
  void StartWriteAndFinish(const Response* response, const grpc::Status& status) {
    stream_.WriteAndFinish(*response, grpc::WriteOptions(), status, Begin(&finish_));
  }
  void Finish(const grpc::Status& status) { stream_.Finish(status, Begin(&finish_)); }

 protected:
  virtual void OnCalled() = 0;
  virtual void OnReadDone(bool /*ok*/) {}
  virtual void OnWriteDone(bool /*ok*/) {}
  // Reports that the stream has ended. This is the last callback, and may destroy the stream.
  virtual void OnDone() = 0;

 private:
  struct Operation final : Tag {
    explicit Operation(ServerStream* of) : stream(of) {}
    void Proceed(bool ok) override { stream->OnEnded(this, ok); }
    ServerStream* const stream;
  };

  // Counts an operation as running and returns its tag. Call it when starting the operation.
  Tag* Begin(Operation* operation) {
    under_way_.fetch_add(1);
    operation->Given();
    return operation;
  }

  void OnEnded(const Operation* operation, bool ok) {
    if (operation == &read_) {
      OnReadDone(ok);
    } else if (operation == &write_) {
      OnWriteDone(ok);
    } else if (operation == &accept_ && ok) {
      OnCalled();
    } else {
      is_over_ = true;  // it is finished, or no call has come
    }
    if (under_way_.fetch_sub(1) != 1 || !is_over_) return;
    OpenCalls* const open = open_;
    OnDone();
    open->Remove();
  }

  OpenCalls* const open_;
  std::atomic<int> under_way_{0};
  bool is_over_ = false;  // used by the queue's thread only
  Operation accept_{this};
  Operation read_{this};
  Operation write_{this};
  Operation finish_{this};
  Context context_;
  grpc::ServerAsyncReaderWriter<Response, Request> stream_{&context_};
};

}  // namespace raftkv::server
