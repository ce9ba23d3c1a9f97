// Serves HTTP: the REST API for keys, and health, version and metrics. See docs/use/http.md.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "common/status.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/node_api.h"
#include "server/config/options.h"
#include "server/http/http_server.h"

namespace raftkv::server {

class HttpApi {
 public:
  // Binds the addresses and starts to serve. `memory` and `certificates` must outlive the result.
  // The latter may be null if no URL is https. `metrics` returns the text of /metrics. Returns
  // kUnavailable if an address can't be bound.
  static StatusOr<std::unique_ptr<HttpApi>> Start(const ServerOptions& options,
                                                  MemoryBudget* memory,
                                                  const DescriptorShares& descriptors,
                                                  const tls::CertificateFiles* certificates,
                                                  NodeApi* api,
                                                  const std::function<std::string()>& metrics);
  ~HttpApi();  // Stops serving at once.

  // Returns the server to which the client port passes what is not gRPC.
  HttpServer* server() { return api_.get(); }

  // Takes no more requests, finishes those under way, and cuts off what is not finished by
  // `deadline`. Idempotent.
  void Stop(std::chrono::system_clock::time_point deadline);

 private:
  HttpApi();

  std::unique_ptr<HttpHandler> api_handler_;
  std::unique_ptr<HttpServer> api_;
  // Serves --listen-metrics-urls, if there are any. It is a separate server, so that monitoring
  // gets answers even if the other one is overloaded.
  std::unique_ptr<HttpHandler> health_handler_;
  std::unique_ptr<HttpServer> health_;
};

}  // namespace raftkv::server
