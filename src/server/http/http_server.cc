#include "server/http/http_server.h"

#include <functional>
#include <future>
#include <utility>

#include "rpc/connect.h"
#include "server/admission/rooms/port_room.h"
#include "server/grpc/caller_connection.h"
#include "server/http/wire/http1_connection.h"
#include "server/http/wire/http2_request.h"

namespace raftkv::server {

HttpServer::HttpServer(const HttpLimits& limits, const HttpHandler* handler, int descriptors_end,
                       const tls::CertificateFiles* certificates,
                       std::shared_ptr<ConnectionRoom> room)
    : certificates_(certificates),
      connections_("HTTP", descriptors_end, limits.memory, std::move(room)),
      resources_(limits, handler) {
  http2_buffers_.memory = limits.memory;
  resources_.loop.Start("http-sockets");
}

HttpServer::~HttpServer() { Stop(std::chrono::system_clock::now()); }

StatusOr<std::vector<int>> HttpServer::Listen(const std::vector<Url>& urls) {
  if (urls.empty()) return std::vector<int>();
  Port port;
  RAFTKV_ASSIGN_OR_RETURN(port.acceptor,
                          ConnectionAcceptor::Listen(urls, &connections_, {certificates_}));
  port.http2 = std::make_unique<MethodServer>(
      no_methods_, &resources_.loop, /*message_bytes_max=*/0, TakeHttp2(), MethodServer::kStallMax,
      resources_.limits.connections / 2, &http2_buffers_);
  port.http2->RefuseOthersWith(std::bind_front(&HttpHandler::RefusalOfCall, resources_.handler));
  port.acceptor->ExpectNoGrpc();
  port.acceptor->SetHttp(std::bind_front(&HttpServer::Take, this),
                         std::bind_front(&MethodServer::Take, port.http2.get()));
  port.acceptor->Start();
  ports_.push_back(std::move(port));
  return ports_.back().acceptor->ports();
}

void HttpServer::Take(rpc::Accepted accepted) {
  std::lock_guard lock(mutex_);
  if (is_draining_) {
    rpc::CloseAccepted(accepted.socket, accepted.slot.get());
    return;
  }
  resources_.loop.Post(
      [this, accepted = std::move(accepted)]() mutable { Add(std::move(accepted)); });
}

void HttpServer::Add(rpc::Accepted accepted) {
  rpc::Slot* const slot = accepted.slot.get();
  if (!AdmitAtPort(clients_.connections(), resources_.limits.connections, slot,
                   [this] { return clients_.MakeRoom(); })) {
    return rpc::CloseAccepted(accepted.socket, slot);
  }
  HttpOrigin origin{.address = rpc::AddressOf(accepted.socket),
                    .certificate_name = accepted.bytes->PeerName(),
                    .is_tls = accepted.is_tls,
                    .connection = ~connections_made_++};  // those of HTTP/2 count up from 1
  origin.client = std::make_shared<ClientConnection>(origin.connection, origin.address,
                                                     origin.certificate_name);
  origin.client->SetSlot(accepted.slot);
  const auto connection = std::make_shared<Http1Connection>(&resources_, &clients_,
                                                            std::move(accepted), std::move(origin));
  clients_.Add(connection, slot);
  connection->Start();
}

TakePlainRequest HttpServer::TakeHttp2() {
  return [this](rpc::EventLoop* loop, rpc::Stream* stream, const rpc::Caller& caller) {
    return std::make_shared<Http2Request>(&resources_, &clients_, loop, stream,
                                          HttpOrigin{.address = caller.address,
                                                     .certificate_name = caller.certificate_name,
                                                     .is_tls = caller.is_tls,
                                                     .connection = caller.connection,
                                                     .client = ConnectionOf(caller)});
  };
}

void HttpServer::Drain(std::chrono::system_clock::time_point deadline) {
  {
    std::lock_guard lock(mutex_);
    if (std::exchange(is_draining_, true)) return;
  }
  const auto begun = std::make_shared<std::promise<void>>();
  const std::future<void> has_begun = begun->get_future();
  resources_.loop.Post([this, begun] {
    clients_.BeginStop();
    begun->set_value();
  });
  has_begun.wait();
  if (clients_.WaitUntilEmpty(deadline)) return;
  resources_.loop.Post([this] { clients_.AbortAll(); });
  while (!clients_.WaitUntilEmpty(std::chrono::system_clock::now() + std::chrono::hours(1))) {
  }
}

void HttpServer::Stop(std::chrono::system_clock::time_point deadline) {
  for (const Port& port : ports_) port.acceptor->Stop();
  Drain(deadline);
  for (const Port& port : ports_) port.http2->Shutdown(deadline);
  // The threads post their results, so the loop ends last.
  resources_.threads.Stop();
  resources_.piece_threads.Stop();
  resources_.loop.Stop();
}

}  // namespace raftkv::server
