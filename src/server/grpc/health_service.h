// Serves grpc.health.v1, which says whether this node serves requests.
#pragma once

#include <atomic>
#include <mutex>
#include <set>
#include <string>

#include "health.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// All functions are thread-safe.
class HealthService {
 public:
  HealthService() = default;
  HealthService(const HealthService&) = delete;
  HealthService& operator=(const HealthService&) = delete;

  // Adds the service's methods, which use this object.
  void AddTo(Methods* methods);

  // Sets the status, and sends it to the clients that watch it. Until the first call, the status is
  // "not serving".
  void SetServing(bool serving);

  // Ends all watches, which never end by themselves. Call it before shutting the server down,
  // because the shutdown would wait for them.
  void End();

 private:
  class Watcher;

  grpc::health::v1::HealthCheckResponse::ServingStatus StatusOf(const std::string& service) const;

  std::atomic<bool> serving_{false};
  std::mutex mutex_;
  bool ended_ = false;
  std::set<Watcher*> watchers_;
};

}  // namespace raftkv::server
