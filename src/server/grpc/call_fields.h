// Holds what the header fields of a gRPC call say, as far as a method can use it.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "rpc/server.h"
#include "server/api/methods.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {

struct CallFields {
  std::optional<std::string> token;
  std::optional<std::string> authorization;
  std::optional<std::string> client;    // of its session
  std::optional<std::string> sequence;  // the same
  std::optional<std::chrono::nanoseconds> timeout;
  bool has_malformed_timeout = false;
  bool requires_leader = false;

  // Takes a header field of the call, and ignores those that it does not know.
  void Read(std::string_view name, std::string_view value) {
    // The first of several fields counts.
    const auto set = [value](std::optional<std::string>* field) {
      if (!*field) *field = value;
    };
    if (name == "grpc-timeout") {
      timeout = ParseTimeout(value);
      if (!timeout) has_malformed_timeout = true;
    } else if (name == "hasleader") {
      requires_leader = value == "true";
    } else if (name == "token") {
      set(&token);
    } else if (name == "authorization") {
      set(&authorization);
    } else if (name == "raftkv-client") {
      set(&client);
    } else if (name == "raftkv-sequence") {
      set(&sequence);
    }
  }

  // Returns the token, or "". Of several the first counts, as in etcd.
  std::string_view Token() const {
    constexpr std::string_view kBearer = "Bearer ";
    const std::optional<std::string>& sent = token ? token : authorization;
    if (!sent) return {};
    return std::string_view(*sent).substr(sent->starts_with(kBearer) ? kBearer.size() : 0);
  }

  bool HasCredentials(const rpc::Caller& caller) const {
    return token || authorization || !caller.certificate_name.empty();
  }
  Credentials MakeCredentials(const rpc::Caller& caller) const {
    Credentials credentials;
    credentials.token = Token();
    credentials.certificate_name = caller.certificate_name;
    credentials.address = caller.address;
    return credentials;
  }

  // Sets what the method needs to know of the call besides the request.
  Status ReadContext(const Method& method, RequestContext* context) const {
    context->requires_leader = requires_leader;
    context->is_grpc = true;
    if (!IsFrequent(method.kind) && timeout) {
      context->deadline = std::chrono::system_clock::now() + *timeout;
    }
    if (!IsChange(method.kind)) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(context->session, ReadSession(client, sequence));
    return Status::Ok();
  }
};

void FinishStream(const Status& status, auto* stream) {
  if (status.ok()) return stream->Finish(rpc::kOkCode);
  stream->Finish(ToGrpcCode(status), status.message(), {{kOutcomeMeta, OutcomeOf(status)}});
}

}  // namespace raftkv::server
