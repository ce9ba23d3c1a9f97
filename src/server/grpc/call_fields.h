// Holds what the header fields of a gRPC call say, as far as a method can use it.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "rpc/server.h"
#include "server/api/methods.h"

namespace raftkv::server {

struct CallFields {
  std::optional<std::string> token;
  std::optional<std::string> authorization;
  std::optional<std::string> client;    // of its session
  std::optional<std::string> sequence;  // the same
  std::optional<std::chrono::nanoseconds> timeout;
  bool requires_leader = false;
  bool forwarded = false;
  bool is_cpp_client = false;
  bool is_go_client = false;
  int client_minor = 0;

  // Returns the token, or "". Of several the first counts, as in etcd.
  std::string_view Token() const {
    constexpr std::string_view kBearer = "Bearer ";
    const std::optional<std::string>& sent = token ? token : authorization;
    if (!sent) return {};
    return std::string_view(*sent).substr(sent->starts_with(kBearer) ? kBearer.size() : 0);
  }

  Credentials MakeCredentials(const rpc::Caller& caller) const {
    Credentials credentials;
    credentials.token = Token();
    // A member that passes a call on shows its own certificate, which is not the user's.
    if (!forwarded) credentials.certificate_name = caller.certificate_name;
    credentials.address = caller.address;
    return credentials;
  }

  // Sets what the method needs to know of the call besides the request.
  Status ReadContext(const Method& method, RequestContext* context) const {
    context->requires_leader = requires_leader;
    context->is_grpc = true;
    context->is_cpp_client = is_cpp_client;
    context->is_go_client = is_go_client;
    context->client_minor = client_minor;
    if (!method.is_frequent && timeout) {
      context->deadline = std::chrono::system_clock::now() + *timeout;
    }
    if (!method.changes) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(context->session, ReadSession(client, sequence));
    context->forwarded = forwarded;
    return Status::Ok();
  }
};

}  // namespace raftkv::server
