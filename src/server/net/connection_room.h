// Keeps the connections of a port within the memory budget.
//
// Nothing tells a probe from another client before it has connected. So a port whose room is used up
// still takes a few connections as guests, and each further one closes the oldest guest. Connections
// that found room are closed for others only if they are idle (rpc::Accepted::is_crowded).
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "common/log_pause.h"
#include "common/machine/memory_hold.h"
#include "server/net/descriptors.h"

namespace raftkv::server {

// Returns about how much memory an idle connection takes, with its socket in the kernel.
constexpr size_t IdleConnectionBytes(bool is_http2, bool is_tls) {
  return (is_http2 ? 24 << 10 : 8 << 10) + (is_tls ? 20 << 10 : 0);
}
// The same during a TLS handshake.
inline constexpr size_t kHandshakeBytes = 64 << 10;

// One thread uses it, but any may release what Admit returns.
class ConnectionRoom {
 public:
  explicit ConnectionRoom(ConnectionLimit* limit) : limit_(limit) {}

  // Counts `bytes` for a new connection. Release the result when closing `socket`. Returns null if
  // the socket must be closed at once.
  std::shared_ptr<MemoryHold> Admit(int socket, size_t bytes);
  bool is_full() const { return !guests_.empty(); }

 private:
  struct Tenant;

  ConnectionLimit* const limit_;
  std::deque<std::weak_ptr<Tenant>> guests_;  // the oldest first
  LogPause log_pause_;
};

}  // namespace raftkv::server
