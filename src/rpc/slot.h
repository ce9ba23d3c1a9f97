// Links an accepted connection to the table that shares connections among clients
// (server/net/connection_room.h). The table may break the connection at any time, which the socket's
// owner notices as a reset.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/admission/rooms/connection_use.h"

namespace raftkv::rpc {

// Says what is known of a connection's client.
struct ConnectionOwner {
  std::string host;
  std::string certificate;  // its common name
  std::string user;         // of the last call that had one
};

// Thread-safe.
class Slot {
 public:
  explicit Slot(const std::atomic<uint64_t>* arrivals) : use(arrivals) {}
  virtual ~Slot() = default;

  // Call it before the socket is closed, because its number is then used again. Idempotent.
  virtual void Leave() = 0;
  // Says who has made a call on the connection. `user` is empty without a login.
  virtual void NameCaller(std::string_view user) = 0;
  virtual ConnectionOwner Owner() const = 0;
  // Returns how many connections the client holds, or 0 if they are few. A server that is at a limit
  // of its own closes a connection with the highest weight first.
  virtual uint64_t Weight() const = 0;
  // Tells the operator that this connection has met such a limit, and is refused or replaces another.
  virtual void ReportFullServer(bool is_refused) = 0;

  ConnectionUse use;
};

inline uint64_t WeightOf(const Slot* slot) { return slot == nullptr ? 0 : slot->Weight(); }

// Closes a socket. `slot` is its slot, or null.
void CloseAccepted(int socket, Slot* slot);

}  // namespace raftkv::rpc
