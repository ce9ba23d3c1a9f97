#include "server/http/http_ports.h"

#include <functional>
#include <utility>

namespace raftkv::server {

HttpPorts::HttpPorts(const HttpLimits& limits, const HttpHandler* handler, int descriptors_end,
                     const tls::CertificateFiles* certificates,
                     std::shared_ptr<ConnectionRoom> room)
    : certificates_(certificates),
      http2_connections_max_(limits.connections / 2),
      connections_("HTTP", descriptors_end, limits.memory, std::move(room)),
      server_(limits, handler) {
  http2_buffers_.memory = limits.memory;
}

HttpPorts::~HttpPorts() { Stop(std::chrono::system_clock::now()); }

StatusOr<std::vector<int>> HttpPorts::Listen(const std::vector<Url>& urls) {
  if (urls.empty()) return std::vector<int>();
  Port port;
  RAFTKV_ASSIGN_OR_RETURN(port.acceptor,
                          ConnectionAcceptor::Listen(urls, &connections_, {certificates_}));
  port.http2 = std::make_unique<MethodServer>(no_methods_, server_.loop(), /*message_bytes_max=*/0,
                                              server_.TakeHttp2(), MethodServer::kStallMax,
                                              http2_connections_max_, &http2_buffers_);
  port.acceptor->ExpectNoGrpc();
  port.acceptor->SetHttp(std::bind_front(&HttpServer::Take, &server_),
                         std::bind_front(&MethodServer::Take, port.http2.get()));
  port.acceptor->Start();
  ports_.push_back(std::move(port));
  return ports_.back().acceptor->ports();
}

void HttpPorts::Stop(std::chrono::system_clock::time_point deadline) {
  for (const Port& port : ports_) port.acceptor->Stop();
  server_.Drain(deadline);
  for (const Port& port : ports_) port.http2->Shutdown(deadline);
  server_.Stop();
}

}  // namespace raftkv::server
