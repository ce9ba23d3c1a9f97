// Calls another member, for requests that only that member can answer.
#pragma once

#include <chrono>
#include <string>

#include <google/protobuf/message.h>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/net/dialer.h"

namespace raftkv::server {

// Returns the client URL at which to call a member, or "" if it has none. Prefers a URL with TLS,
// because calls carry tokens.
std::string ClientUrlOf(const etcdserverpb::Member& member);

// Connects with `dialer` to the member that serves clients at `client_url`, and calls `method`
// ("/package.Service/Method") as the user whom `token` names, if `token` is not empty. Blocks until
// the member has answered or `timeout` has passed. That member does not forward the request.
// Without an answer the status is kOutcomeUnknown, because the request may have arrived.
Status AskMember(const Dialer& dialer, const std::string& client_url, const char* method,
                 const std::string& token, const google::protobuf::Message& request,
                 google::protobuf::Message* response, std::chrono::milliseconds timeout);

}  // namespace raftkv::server
