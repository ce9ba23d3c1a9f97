// Serves one request of HTTP/2 that is not gRPC. Its connection may belong to another thread than
// the HTTP server's, so this passes each event from one to the other.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/grpc/plain_request.h"
#include "server/http/wire/clients.h"

namespace raftkv::server {

class Http2Request final : public PlainRequest,
                           public AnswerSink,
                           public std::enable_shared_from_this<Http2Request> {
 public:
  // `stream` belongs to `loop`.
  Http2Request(HttpResources* resources, HttpClients* clients, rpc::EventLoop* loop,
               rpc::Stream* stream, HttpOrigin origin);

  // These run on the connection's thread.
  void OnHead(const rpc::Fields& fields) override;
  void OnBody(std::string piece) override;
  void OnBodyEnd() override;
  void OnSent() override;
  void OnClosed() override;

  // These run on the HTTP server's thread.
  void Send(HttpAnswer piece) override;
  void Abort() override;

 private:
  // On the connection's thread.
  void Refuse(const HttpRefusal& refusal);
  void Write(HttpAnswer piece);
  // On the HTTP server's thread.
  void Begin(HttpRequest request);
  void End();

  HttpResources* const resources_;
  HttpClients* const clients_;
  rpc::EventLoop* const loop_;

  // Used by the connection's thread.
  rpc::Stream* stream_;                      // null: it is closed
  std::optional<HttpRequestReader> reader_;  // until the request is whole or refused
  ptrdiff_t body_bytes_ = 0;                 // what the connection counts for `reader_`
  rpc::EventLoop::Timer body_timer_;
  bool is_head_ = false;
  bool has_begun_ = false;
  HttpAnswer::End end_ = HttpAnswer::End::kMore;

  std::shared_ptr<Exchange> exchange_;  // used by the HTTP server's thread
};

}  // namespace raftkv::server
