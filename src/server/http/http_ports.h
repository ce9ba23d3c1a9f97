// Runs an HTTP server, with the ports that serve nothing else.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "server/grpc/method_server.h"
#include "server/http/http_server.h"
#include "server/net/connection_acceptor.h"

namespace raftkv::server {

class HttpPorts {
 public:
  // Connections may use the descriptors below `descriptors_end`. `handler` and `certificates` must
  // outlive this object; the latter may be null if no URL is https. `room` is as for ConnectionLimit.
  HttpPorts(const HttpLimits& limits, const HttpHandler* handler, int descriptors_end,
            const tls::CertificateFiles* certificates,
            std::shared_ptr<ConnectionRoom> room = nullptr);
  ~HttpPorts();  // Stops at once.

  // Serves HTTP/1 and HTTP/2 at `urls`, and returns their ports. Fails as ConnectionAcceptor::Listen
  // does.
  StatusOr<std::vector<int>> Listen(const std::vector<Url>& urls);
  HttpServer* server() { return &server_; }

  // Closes the ports, and stops the server (see HttpServer::Drain). Idempotent.
  void Stop(std::chrono::system_clock::time_point deadline);

 private:
  struct Port {
    std::unique_ptr<MethodServer> http2;
    std::unique_ptr<ConnectionAcceptor> acceptor;  // uses http2
  };

  const tls::CertificateFiles* const certificates_;
  const size_t http2_connections_max_;
  const Methods no_methods_;
  ConnectionLimit connections_;
  BufferRoom http2_buffers_;
  HttpServer server_;
  std::vector<Port> ports_;
};

}  // namespace raftkv::server
