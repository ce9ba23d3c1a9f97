// Serves one unary method of a gRPC server that uses a completion queue.
//
// Any thread may send the answer. Used for the rare calls between members (peer/peer_service.h).
#pragma once

#include <grpcpp/grpcpp.h>
#include <grpcpp/support/async_unary_call.h>

#include <functional>

#include "server/net/grpc_loop.h"

namespace raftkv::server {

// Holds one call. It owns itself, and is deleted on the queue's thread after the answer was sent,
// or if the server shuts down before a request arrives.
template <typename Request, typename Response>
class UnaryCall final : public Tag {
 public:
  // Asks gRPC for the next request of the method.
  using Accept = std::function<void(grpc::ServerContext*, Request*,
                                    grpc::ServerAsyncResponseWriter<Response>*, void* tag)>;
  // Serves one request. FinishAs must then be called exactly once, on any thread.
  using Handler = std::function<void(UnaryCall*)>;

  static void Start(OpenCalls* open, const Accept& accept, const Handler& handler) {
    auto* call = new UnaryCall(open, accept, handler);
    call->Given();
    accept(&call->context_, &call->request_, &call->writer_, call);
  }

  void Proceed(bool ok) override {
    if (serving_ || !ok) {
      delete this;
      return;
    }
    serving_ = true;
    Start(open_, accept_, handler_);
    handler_(this);
  }

  grpc::ServerContext& context() { return context_; }
  Request& request() { return request_; }

  // Sends the answer. The call must not be used afterwards.
  void FinishAs(const grpc::Status& status, const Response& response) {
    Given();
    if (status.ok()) {
      writer_.Finish(response, status, this);
    } else {
      writer_.FinishWithError(status, this);
    }
  }

 private:
  UnaryCall(OpenCalls* open, const Accept& accept, const Handler& handler)
      : open_(open), accept_(accept), handler_(handler), writer_(&context_) {
    open_->Add();
  }
  ~UnaryCall() override { open_->Remove(); }

  OpenCalls* const open_;
  const Accept accept_;
  const Handler handler_;
  grpc::ServerContext context_;
  Request request_;
  grpc::ServerAsyncResponseWriter<Response> writer_;
  bool serving_ = false;
};

}  // namespace raftkv::server
