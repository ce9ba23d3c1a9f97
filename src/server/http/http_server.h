// Carries HTTP requests and answers between many connections and a few threads.
//
// One thread waits for all connections at once: it collects each request until it is whole, and
// sends its answer. The threads that make the answers never wait for a client, so slow and idle
// clients can't use them up. The parts are in the folder wire.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "rpc/byte_stream.h"
#include "server/grpc/method_server.h"
#include "server/grpc/plain_request.h"
#include "server/http/http_handler.h"
#include "server/http/wire/clients.h"
#include "server/http/wire/resources.h"
#include "server/net/connection_acceptor.h"

namespace raftkv::server {

class HttpServer {
 public:
  // Connections at its own ports may use the descriptors below `descriptors_end`. `handler` and
  // `certificates` must outlive this object; the latter may be null if no URL is https. `room` is as
  // for ConnectionLimit.
  HttpServer(const HttpLimits& limits, const HttpHandler* handler, int descriptors_end,
             const tls::CertificateFiles* certificates,
             std::shared_ptr<ConnectionRoom> room = nullptr);
  ~HttpServer();  // Stops at once.

  // Serves HTTP/1 and HTTP/2 at `urls`, and returns their ports. Fails as ConnectionAcceptor::Listen
  // does.
  StatusOr<std::vector<int>> Listen(const std::vector<Url>& urls);

  // Serves a connection of HTTP/1. Thread-safe.
  void Take(rpc::Accepted accepted);
  // Returns the function that serves requests of HTTP/2. Their connections must be closed before
  // this object is destroyed.
  TakePlainRequest TakeHttp2();

  // Takes no more requests, finishes those that have arrived completely, and cuts off what is not
  // finished by `deadline`. Streams have to end by themselves. Then waits for the handler's calls to
  // return, and ends the threads. Idempotent.
  void Stop(std::chrono::system_clock::time_point deadline);

 private:
  struct Port {
    std::unique_ptr<MethodServer> http2;
    std::unique_ptr<ConnectionAcceptor> acceptor;  // uses http2
  };

  void Add(rpc::Accepted accepted);
  void Drain(std::chrono::system_clock::time_point deadline);

  const tls::CertificateFiles* const certificates_;
  const Methods no_methods_;
  ConnectionLimit connections_;
  BufferRoom http2_buffers_;
  HttpResources resources_;
  HttpClients clients_;
  uint64_t connections_made_ = 0;  // used by the loop's thread
  std::mutex mutex_;
  bool is_draining_ = false;
  std::vector<Port> ports_;
};

}  // namespace raftkv::server
