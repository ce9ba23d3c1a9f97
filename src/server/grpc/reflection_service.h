// Serves grpc.reflection.v1alpha, which tells tools such as grpcurl what the client port offers.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "reflection.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// All functions are thread-safe.
class ReflectionService {
 public:
  // Takes the full names of the services to list.
  explicit ReflectionService(std::vector<std::string> services) : services_(std::move(services)) {}

  // Adds the service's method, which uses this object.
  void AddTo(Methods* methods);

  // Returns the answer to one request, using the descriptors that are linked into this program.
  grpc::reflection::v1alpha::ServerReflectionResponse Answer(
      const grpc::reflection::v1alpha::ServerReflectionRequest& request) const;

 private:
  class Stream;

  const std::vector<std::string> services_;
};

}  // namespace raftkv::server
