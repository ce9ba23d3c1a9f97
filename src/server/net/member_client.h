// Calls another member in the name of a user, for requests that only that member can answer.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/net/dialer.h"
#include "server/net/peer_cluster.h"

namespace raftkv::server {

// Returns what the token of a relayed call is signed for. The link may lack TLS, so whoever reads the token
// must be unable to use it for anything else.
std::string ScopeOfRelay(NodeId to, std::string_view method, std::string_view request);

struct MemberCall {
  const char* method;  // "/package.Service/Method"
  const google::protobuf::Message& request;
  google::protobuf::Message* response;
  std::chrono::milliseconds timeout;
  // Returns the user's token for a scope, as Gate::TokenFor does.
  std::function<std::string(std::string_view scope)> token_for = [](std::string_view) {
    return "";
  };
  bool is_repeatable = false;
};

// Cheap to copy. Thread-safe.
struct MemberClient {
  PeerCluster cluster = ClusterId();
  NodeId self = {};
  Dialer peers = {};
  std::function<std::optional<Url>(NodeId)> peer_url_of = [](NodeId) { return std::nullopt; };

  // Blocks until `member` has responded or the time is up. That member does not forward the request.
  // Without a response the status is kOutcomeUnknown, because the request may have arrived.
  Status Ask(const etcdserverpb::Member& member, const MemberCall& call) const;
};

}  // namespace raftkv::server
