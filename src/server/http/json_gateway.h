// Serves etcd's JSON gateway, which offers the methods of api/methods.h as POST /v3/..., with JSON
// in place of protobuf. It is for clients without gRPC, such as Patroni and APISIX.
//
// Paths, answers and errors have the same form as in etcd. Fields have the names of the .proto
// files, 64-bit numbers are strings, bytes are base64, and fields that are zero are left out.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "server/api/node_api.h"
#include "server/http/http_handler.h"
#include "server/http/http_request.h"

namespace raftkv::server {

// All functions are thread-safe.
class JsonGateway {
 public:
  // Keeps `api`, which must outlive this object and all its streams.
  explicit JsonGateway(NodeApi* api) : api_(api) {}

  // Returns whether the gateway answers this path, even if only with an error.
  static bool Owns(std::string_view path);
  // These three are as in HttpHandler.
  std::optional<HttpRefusal> Check(const HttpRequest& head) const;
  HttpWait WaitsFor(const HttpRequest& request) const;
  HttpAnswer Answer(const HttpRequest& request) const;
  // Begins to answer. Does not block.
  std::unique_ptr<HttpStream> Open(const HttpRequest& request, HttpStream::OnPiece on_piece) const;
  HttpHandler::Pacing PacingOf(const HttpRequest& request) const;
  bool KeepsOrder(const HttpRequest& request) const;

 private:
  // Returns the method behind a path, or null.
  const Method* Find(std::string_view path) const;

  NodeApi* const api_;
};

}  // namespace raftkv::server
