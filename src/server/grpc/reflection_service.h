// Serves grpc.reflection.v1alpha, which tells tools such as grpcurl what the client port offers.
#pragma once

#include <set>
#include <string>

#include "reflection.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// All functions are thread-safe.
class ReflectionService {
 public:
  // Adds the service's method, which uses this object. It lists the services that `methods` then has.
  void AddTo(Methods* methods);

  // Returns the answer to one request, using the descriptors that are linked into this program.
  grpc::reflection::v1alpha::ServerReflectionResponse Answer(
      const grpc::reflection::v1alpha::ServerReflectionRequest& request) const;

 private:
  class Stream;

  std::set<std::string> services_;
};

}  // namespace raftkv::server
