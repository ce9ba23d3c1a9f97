#include "server/http/http_server.h"

#include <future>
#include <utility>

#include "rpc/connect.h"
#include "server/admission/rooms/port_room.h"
#include "server/grpc/caller_connection.h"
#include "server/http/wire/http1_connection.h"
#include "server/http/wire/http2_request.h"

namespace raftkv::server {

HttpServer::HttpServer(const HttpLimits& limits, const HttpHandler* handler)
    : resources_(limits, handler) {
  resources_.loop.Start("http-sockets");
}

HttpServer::~HttpServer() { Stop(); }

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
  clients_.Add(connection, /*is_connection=*/true, slot);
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

void HttpServer::Stop() {
  Drain(std::chrono::system_clock::now());
  // The threads post their results, so the loop ends last.
  resources_.threads.Stop();
  resources_.piece_threads.Stop();
  resources_.loop.Stop();
}

}  // namespace raftkv::server
