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
#include <memory>
#include <utility>

#include "server/net/grpc_loop.h"

namespace raftkv::server {

// Tracks the running operations of one stream, and owns their tags.
class StreamOperations {
 public:
  virtual ~StreamOperations() = default;

 protected:
  explicit StreamOperations(OpenCalls* open) : open_(open) { open_->Add(); }
  StreamOperations(const StreamOperations&) = delete;
  StreamOperations& operator=(const StreamOperations&) = delete;

  virtual void OnReadDone(bool ok) = 0;
  virtual void OnWriteDone(bool ok) = 0;
  // Reports that the stream has ended. This is the last callback, and may destroy the stream.
  virtual void OnDone() = 0;

  class Operation final : public Tag {
   public:
    using Handler = void (StreamOperations::*)(bool ok);
    Operation(StreamOperations* stream, Handler handler) : stream_(stream), handler_(handler) {}
    void Proceed(bool ok) override {
      (stream_->*handler_)(ok);
      stream_->Ended();
    }

   private:
    StreamOperations* const stream_;
    const Handler handler_;
  };

  // Counts an operation as running and returns its tag. Call it when starting the operation.
  Tag* Begin(Operation* operation) {
    under_way_.fetch_add(1);
    operation->Given();
    return operation;
  }
  // Does the same as Begin for the operation that ends the stream. OnDone follows that operation.
  Tag* BeginLast(Operation* operation) {
    Begin(operation);
    NothingFollows();
    operation->Given();
    return operation;
  }
  // Ends the stream without a last operation; call it in a callback. OnDone follows that callback.
  void NothingFollows() { last_begun_.store(true); }
  void Nothing(bool /*ok*/) {}

  Operation read_{this, &StreamOperations::OnReadDone};
  Operation write_{this, &StreamOperations::OnWriteDone};
  Operation finish_{this, &StreamOperations::Nothing};

 private:
  void Ended() {
    // The order matters: the last operation is counted before it is marked as the last.
    if (under_way_.fetch_sub(1) != 1 || !last_begun_.load()) return;
    OpenCalls* const open = open_;
    OnDone();
    open->Remove();
  }

  OpenCalls* const open_;
  std::atomic<int> under_way_{0};
  std::atomic<bool> last_begun_{false};
};

// Implements the server's end of a bidirectional stream.
template <typename Request, typename Response>
class ServerStream : public StreamOperations {
 public:
  explicit ServerStream(OpenCalls* open) : StreamOperations(open) {}

  // Waits for a call. `request` is the generated Request<Method>, bound to its queues. Then
  // OnCalled runs, or only OnDone if the server was shut down before a call came.
  template <typename RequestMethod>
  void Accept(const RequestMethod& request) {
    request(&context_, &stream_, static_cast<void*>(Begin(&accept_)));
  }

  grpc::ServerContext& context() { return context_; }

  void StartRead(Request* request) { stream_.Read(request, Begin(&read_)); }
  void StartWrite(const Response* response) { stream_.Write(*response, Begin(&write_)); }
  // Writes and ends the stream. OnDone follows, without OnWriteDone.
  void StartWriteAndFinish(const Response* response, const grpc::Status& status) {
    stream_.WriteAndFinish(*response, grpc::WriteOptions(), status, BeginLast(&finish_));
  }
  void Finish(const grpc::Status& status) { stream_.Finish(status, BeginLast(&finish_)); }

 protected:
  virtual void OnCalled() = 0;

 private:
  void OnAccepted(bool ok) {
    if (ok) {
      OnCalled();
    } else {
      NothingFollows();
    }
  }

  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<Response, Request> stream_{&context_};
  Operation accept_{this, static_cast<Operation::Handler>(&ServerStream::OnAccepted)};
};

}  // namespace raftkv::server
