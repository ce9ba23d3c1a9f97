// Links an accepted connection to the table that shares connections among clients
// (server/net/connection_room.h). The table may break the connection at any time, which the socket's
// owner notices as a reset.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

namespace raftkv::rpc {

// Says what is known of a connection's client.
struct ConnectionOwner {
  std::string host;
  std::string certificate;  // its common name
  std::string user;         // of the last call that had one
};

// Says how a connection is used. Its owner writes it without a lock, and the table reads it.
class ConnectionUse {
 public:
  // In the order in which connections are closed.
  enum State : uint8_t {
    kExpendable,  // its client expects that a server closes it, as between two requests of HTTP
    kIdle,
    kBusy
  };

  // `arrivals` counts the table's new connections. It stands in for a clock, which would cost more.
  explicit ConnectionUse(const std::atomic<uint64_t>* arrivals) : arrivals_(arrivals) {
    NoteCall();
  }

  void Set(State state) { state_.store(state, std::memory_order_relaxed); }
  void NoteCall() {
    last_call_.store(arrivals_->load(std::memory_order_relaxed), std::memory_order_relaxed);
  }
  // Says that the connection has carried a probe or an operator's command.
  void NoteOperator() { is_operator_.store(true, std::memory_order_relaxed); }

  State state() const { return state_.load(std::memory_order_relaxed); }
  uint64_t last_call() const { return last_call_.load(std::memory_order_relaxed); }
  bool is_operator() const { return is_operator_.load(std::memory_order_relaxed); }

 private:
  const std::atomic<uint64_t>* const arrivals_;
  std::atomic<uint64_t> last_call_{0};
  std::atomic<State> state_{kIdle};
  std::atomic<bool> is_operator_{false};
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
  // Tells the operator that this connection has met such a limit.
  virtual void ReportFullServer() = 0;

  ConnectionUse use;
};

inline uint64_t WeightOf(const Slot* slot) { return slot == nullptr ? 0 : slot->Weight(); }

// Closes a socket. `slot` is its slot, or null.
void CloseAccepted(int socket, Slot* slot);

}  // namespace raftkv::rpc
