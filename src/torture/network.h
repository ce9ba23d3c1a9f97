// The links between nodes: TCP connections through a proxy that can hold them up.
//
// All nodes call a node at the same address, because they tell each other addresses. Who calls is
// told by where the call comes from: every node has an address of its own on the loopback network,
// and shim_caller.cc makes its calls come from there.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "common/status.h"
#include "torture/punctuality.h"

namespace raftkv::torture {

enum class LinkState {
  kOpen,
  kStalled,  // connections stay and nothing arrives, as with a pulled cable
  kReset,    // connections break, and new ones are closed at once
};

// Thread-safe. One thread carries all bytes, and does nothing that could hold them up.
class Network {
 public:
  Network();
  ~Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // The address that node `from` (0 to 253) has to call the others from. Calls from anywhere else
  // are refused.
  static std::string AddressOf(int from);

  // Tells callers apart by `finder` instead of by their addresses. It gets an accepted socket on the
  // network's thread, and returns the node. Call this before Add.
  using CallerFinder = std::function<std::optional<int>(int fd)>;
  void FindCallersBy(CallerFinder finder) { finder_ = std::move(finder); }

  // Node `to` listens at `port` of this machine; returns the port at which the others call it.
  StatusOr<int> Add(int to, int port);

  // These change the link over which `from` calls `to`, for the bytes of both directions.
  void Set(int from, int to, LinkState state);
  void Delay(int from, int to, std::chrono::milliseconds delay);
  // All links are open and without delay again.
  void Heal();

  // Whether bytes were carried on time, by the thread that does it.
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
    int near = -1;  // the caller's
    int far = -1;
    bool connected = false;
    bool dead = false;
    bool ready = true;  // there may be something to do at once
    Pipe to_far;
    Pipe to_near;
  };
  struct Link {
    LinkState state = LinkState::kOpen;
    std::chrono::milliseconds delay{0};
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
  // Has `ready` set when something happens at the socket.
  void Watch(int fd, bool* ready) const;
  // These need mutex_.
  // Accepts connections and moves the bytes that are due. Returns when it must be called again.
  Clock::time_point Round(Clock::time_point now);
  void Accept(int to, Target* target);
  bool Connect(int port, Connection* connection) const;
  void Carry(int port, const Link& link, Connection* connection, Clock::time_point now) const;
  static Flow Transfer(int in, int out, Pipe* pipe, Clock::time_point now,
                       std::chrono::milliseconds delay);
  static Flow Receive(int in, Pipe* pipe, Clock::time_point release);
  static bool Deliver(int out, Pipe* pipe, Clock::time_point now);

  CallerFinder finder_;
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

// A port of this machine that nobody listens at, and that no other run of this program will choose
// while this one goes on; another one each time. One thread at a time.
StatusOr<int> FreePort();

}  // namespace raftkv::torture
