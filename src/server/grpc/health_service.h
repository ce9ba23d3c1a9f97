// grpc.health.v1: says whether this node serves requests.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "health.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Thread-safe.
class HealthService {
 public:
  HealthService() = default;
  HealthService(const HealthService&) = delete;
  HealthService& operator=(const HealthService&) = delete;

  // Adds the service's methods, which use this object.
  void AddTo(Methods* methods);

  // Sets what is answered, and tells those who watch. Before the first call, this node does not
  // serve.
  void SetServing(bool serving);

  // Ends all watches, which have no end of their own. Call it before the server is shut down, which
  // would wait for them.
  void End();

 private:
  class Watcher;

  grpc::health::v1::HealthCheckResponse::ServingStatus StatusOf(const std::string& service) const;

  mutable std::mutex mutex_;
  bool serving_ = false;
  bool ended_ = false;
  std::set<std::shared_ptr<Watcher>> watchers_;
};

}  // namespace raftkv::server
