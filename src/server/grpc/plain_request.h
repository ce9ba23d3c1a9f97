// Lets another server answer the requests on an HTTP/2 connection that are not gRPC.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "rpc/connection.h"
#include "rpc/server.h"

namespace raftkv::server {

// Receives the events of one such request, on the thread of its connection.
class PlainRequest {
 public:
  virtual ~PlainRequest() = default;
  // Comes first, with all header fields.
  virtual void OnHead(const rpc::Fields& fields) = 0;
  virtual void OnBody(std::string piece) = 0;
  virtual void OnBodyEnd() = 0;
  // Reports that all of the answer that was given so far has left.
  virtual void OnSent() = 0;
  // Comes last. The stream must not be used afterwards.
  virtual void OnClosed() = 0;
};

// Takes a request, which is answered on `stream`, on the thread of `loop`.
using TakePlainRequest = std::function<std::shared_ptr<PlainRequest>(
    rpc::EventLoop* loop, rpc::Stream* stream, const rpc::Caller& caller)>;

}  // namespace raftkv::server
