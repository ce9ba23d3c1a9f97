// Carries the TCP connections between nodes through a proxy that can hold them up.
//
// All nodes call a given node at the same address, because they tell each other addresses. The
// proxy recognizes the caller by its source address. Every node has an address of its own on the
// loopback network, and shim_caller.cc makes the node's calls come from there.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "common/status.h"
#include "torture/faults/tap.h"
#include "torture/reports/punctuality.h"

namespace raftkv::torture {

// All methods are thread-safe. One thread carries all bytes, and does nothing that could hold them
// up.
class Network {
 public:
  Network();
  ~Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // Returns the source address from which node `from` (0 to 253) must call the others. Calls from
  // any other address are refused.
  static std::string AddressOf(int from);

  // Tells callers apart by `finder` instead of by their addresses. `finder` gets an accepted socket
  // on the network's thread, and returns the node. Call this before Add.
  using CallerFinder = std::function<std::optional<int>(int fd)>;
  void FindCallersBy(CallerFinder finder) { finder_ = std::move(finder); }

  // Gives each connection a tap, which `maker` returns for its caller. Call this before Add.
  using TapMaker = std::function<std::unique_ptr<Tap>(int from)>;
  void TapBy(TapMaker maker) { tap_maker_ = std::move(maker); }
  // Calls `function` while no tap or finder runs. The taps' states are read again afterwards.
  template <typename Function>
  auto WithTaps(const Function& function) {
    std::lock_guard lock(mutex_);
    Wake();
    return function();
  }

  // Adds node `to`, which listens at `port` of this machine. Returns the port at which the others
  // call it.
  StatusOr<int> Add(int to, int port);

  // These change the link over which `from` calls `to`, for the bytes of both directions.
  void Set(int from, int to, LinkState state);
  void Delay(int from, int to, std::chrono::milliseconds delay);
  // Limits each connection by itself, so that one can overtake another.
  void Thin(int from, int to, uint64_t bytes_per_s);
  // Opens all links, and removes their delays and limits.
  void Heal();

  // Returns the measure of how late the network's thread was in carrying bytes.
  const Punctuality& punctuality() const { return punctuality_; }
  // Returns why a connection could not be accepted, or that its caller was unknown; else empty.
  std::string trouble() const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Pipe {                                                    // one direction of a connection
    std::deque<std::pair<Clock::time_point, std::string>> chunks;  // when each may go on
    size_t bytes = 0;
    bool blocked = false;  // the receiver's socket is full
  };
  struct Connection {
    int from = 0;
    int near = -1;  // the socket to the caller
    int far = -1;
    bool connected = false;
    bool dead = false;
    bool ready = true;  // there may be something to do at once
    Pipe to_far;
    Pipe to_near;
    std::unique_ptr<Tap> tap;  // may be null

    LinkState state() const { return tap ? tap->state() : LinkState::kOpen; }
  };
  struct Link {
    LinkState state = LinkState::kOpen;
    std::chrono::milliseconds delay{0};
    uint64_t bytes_per_s = 0;  // 0: no limit
  };
  struct Target {
    int listener = -1;
    int port = 0;
    bool ready = true;  // somebody may be calling
    std::list<Connection> connections;
  };
  enum class Flow { kEnded, kIdle, kMore };

  void Run();
  void Wake();
  // Registers the socket, so that `*ready` is set when something happens at it.
  void Watch(int fd, bool* ready) const;
  // The functions below need mutex_ to be held.

  // Accepts connections and moves the bytes that are due. Returns when it must be called again.
  Clock::time_point Round(Clock::time_point now);
  void Accept(int to, Target* target);
  bool Connect(int port, Connection* connection) const;
  void Carry(int port, const Link& link, Connection* connection, Clock::time_point now) const;
  static Flow Transfer(Connection* connection, Direction direction, Clock::time_point now,
                       const Link& link);
  static Flow Receive(int in, Pipe* pipe, Clock::time_point release, uint64_t bytes_per_s, Tap* tap,
                      Direction direction);
  static bool Deliver(int out, Pipe* pipe, Clock::time_point now);

  CallerFinder finder_;
  TapMaker tap_maker_;
  mutable std::mutex mutex_;
  std::map<int, Target> targets_;
  std::map<std::pair<int, int>, Link> links_;
  std::string trouble_;
  bool stop_ = false;
  const int epoll_;
  const int wake_;
  bool woken_ = false;  // the network's thread only
  Punctuality punctuality_;
  std::thread thread_;
};

// Returns a port of this machine that nobody listens at, a different one each time. No other run of
// this program chooses the port while this run goes on. Only one thread at a time may call this.
StatusOr<int> FreePort();

}  // namespace raftkv::torture
