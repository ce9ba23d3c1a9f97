// Serves a call that another member has relayed for a user (net/member_client.h).
#pragma once

#include <functional>
#include <string>

#include "raft.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Passes the call through the same checks as a client's. Only methods with the trait kRelayed are served.
// Does not block; `done` is called once, on any thread.
void ServeRelayed(const Methods& methods, NodeId self, const peer::v1::RelayRequest& request,
                  const std::string& address,
                  std::function<void(const peer::v1::RelayResponse&)> done);

}  // namespace raftkv::server
