// Says how a connection is used. Its owner writes it without a lock, and connection_shares.h reads it.
#pragma once

#include <atomic>
#include <cstdint>

namespace raftkv {

class ConnectionUse {
 public:
  // In the order in which connections are closed.
  enum State : uint8_t {
    kExpendable,  // its client expects that a server closes it, as between two requests of HTTP
    kIdle,
    kBusy
  };

  // `arrivals` counts new connections. It stands in for a clock, which would cost more.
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

}  // namespace raftkv
