#include "server/grpc/client_api.h"

#include <algorithm>
#include <span>
#include <thread>

namespace raftkv::server {
namespace {

// Room for what surrounds a request of the largest size, as in etcd.
constexpr size_t kReceiveOverheadBytes = 512 * 1024;

}  // namespace

ClientApi::ClientApi(const Methods& methods) : methods_(methods) {
  health_.AddTo(&methods_);
  reflection_.AddTo(&methods_);
}

StatusOr<std::unique_ptr<ClientApi>> ClientApi::Start(
    const ServerOptions& options, MemoryBudget* memory, const tls::CertificateFiles* certificates,
    const Methods& methods, const std::vector<rpc::EventLoop*>& loops, ConnectionLimit* connections,
    ConnectionAcceptor::Take take_http1, TakePlainRequest take_plain) {
  std::unique_ptr<ClientApi> api(new ClientApi(methods));
  RAFTKV_ASSIGN_OR_RETURN(api->acceptor_, ConnectionAcceptor::Listen(options.listen_client_urls,
                                                                     connections, {certificates}));
  // The methods of health and reflection follow the node's own.
  for (Method& added : std::span(api->methods_).subspan(methods.size()))
    added.cost = CallCost::Of(added.kind, memory);
  api->buffers_.loops = loops.size();
  api->buffers_.memory = memory;
  for (rpc::EventLoop* const loop : loops) {
    api->servers_.push_back(std::make_unique<MethodServer>(
        api->methods_, loop, options.max_request_bytes + kReceiveOverheadBytes, take_plain,
        MethodServer::kStallMax, /*connections_max=*/0, &api->buffers_));
  }
  if (loops.size() > 1) api->acceptor_->SpreadHandshakes(options.threads.pool());
  api->acceptor_->SetHttp(std::move(take_http1),
                          [servers = &api->servers_](rpc::Accepted accepted) {
                            (*std::ranges::min_element(*servers, {}, &MethodServer::connections))
                                ->Take(std::move(accepted));
                          });
  api->acceptor_->Start();
  return api;
}

uint64_t ClientApi::Bytes(rpc::ByteCount rpc::Traffic::* direction) const {
  uint64_t bytes = 0;
  for (const auto& server : servers_) bytes += (server->traffic().*direction).total();
  return bytes;
}

void ClientApi::Shutdown(std::chrono::system_clock::time_point deadline) {
  acceptor_->Stop();
  health_.End();
  // Side by side, so that none takes new calls while another waits.
  std::vector<std::jthread> shutdowns;
  for (const auto& server : servers_)
    shutdowns.emplace_back([&server, deadline] { server->Shutdown(deadline); });
}

}  // namespace raftkv::server
