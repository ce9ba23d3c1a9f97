// Runs the gRPC server for clients, with the methods of api/methods.h, health and reflection.
// Methods that this version does not have answer UNIMPLEMENTED.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "common/status.h"
#include "rpc/event_loop.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/methods.h"
#include "server/config/options.h"
#include "server/grpc/health_service.h"
#include "server/grpc/method_server.h"
#include "server/grpc/reflection_service.h"
#include "server/net/connection_acceptor.h"

namespace raftkv::server {

class ClientApi {
 public:
  // Binds the addresses and serves on `loops`. Returns kUnavailable if an address can't be bound,
  // and names it. `certificates` may be null if no URL is https. `take_http1` gets the clients that
  // speak HTTP/1, and `take_plain` the other requests that are not gRPC. `connections` limits the connections.
  // `memory`, `methods`, `loops`, `certificates` and `connections` must outlive the result.
  static StatusOr<std::unique_ptr<ClientApi>> Start(
      const ServerOptions& options, MemoryBudget* memory, const tls::CertificateFiles* certificates,
      const Methods& methods, const std::vector<rpc::EventLoop*>& loops,
      ConnectionLimit* connections, ConnectionAcceptor::Take take_http1,
      TakePlainRequest take_plain);

  // Sets what grpc.health.v1 answers. Thread-safe.
  void SetServing(bool serving) { health_.SetServing(serving); }

  // Returns the bytes of all messages in one direction, such as &rpc::Traffic::sent. Thread-safe.
  uint64_t Bytes(rpc::ByteCount rpc::Traffic::* direction) const;

  // Refuses new calls and waits for those under way until `deadline`, then cancels them. The event
  // loops must be running.
  void Shutdown(std::chrono::system_clock::time_point deadline);

 private:
  explicit ClientApi(const Methods& methods);

  HealthService health_;
  ReflectionService reflection_;
  Methods methods_;
  BufferRoom buffers_;
  std::vector<std::unique_ptr<MethodServer>> servers_;  // one for each loop
  std::unique_ptr<ConnectionAcceptor> acceptor_;        // last: it uses the server
};

}  // namespace raftkv::server
