// Gives all requests on an HTTP/2 connection, gRPC or not, the same ClientConnection.
#pragma once

#include <memory>
#include <string_view>

#include "rpc/server.h"
#include "server/activity/client_connection.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Only the first call for a connection has an effect. Call it on the connection's thread.
inline void MeetCaller(const rpc::Caller& caller, std::string_view user_agent) {
  if (caller.service_state != nullptr) return;
  const auto connection = std::make_shared<ClientConnection>(caller.connection, caller.address,
                                                             caller.certificate_name);
  connection->SetSlot(caller.slot);
  connection->NameProgram(user_agent);
  caller.service_state = connection;
}

inline std::shared_ptr<ClientConnection> ConnectionOf(const rpc::Caller& caller) {
  if (caller.service_state == nullptr) MeetCaller(caller, "");
  return std::static_pointer_cast<ClientConnection>(caller.service_state);
}

// Lets a connection of a probe or an operator stay longer than other guests (connection_shares.h).
inline void NoteIfOperator(const rpc::Caller& caller, const Method& method) {
  if (caller.slot != nullptr && (IsVital(method.kind) || method.path.starts_with("/raftkvpb.")))
    caller.slot->use.NoteOperator();
}

}  // namespace raftkv::server
