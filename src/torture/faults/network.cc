#include "torture/faults/network.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <random>
#include <utility>

namespace raftkv::torture {
namespace {

constexpr size_t kPipeBytesMax = 4 << 20;  // then the sender has to wait, as TCP makes it
// What one connection may move before it is the others' turn.
constexpr size_t kTurnBytesMax = 256 << 10;
// Node i calls from the address kFirstCaller + i.
constexpr in_addr_t kFirstCaller = (127u << 24) + (1 << 8) + 1;  // 127.0.1.1
constexpr int kCallersMax = 254;
// Where a port that was given away is kept from other runs; nothing listens there.
constexpr in_addr_t kReservedAt = INADDR_LOOPBACK + 1;

sockaddr_in Address(in_addr_t host, int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(host);
  return address;
}

// A socket that is bound to `port`; -1 when somebody has it.
int Bind(in_addr_t host, int port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const sockaddr_in address = Address(host, port);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return fd;
  close(fd);
  return -1;
}

int Listen(int port) {
  const int fd = Bind(INADDR_LOOPBACK, port);
  if (fd < 0 || listen(fd, SOMAXCONN) == 0) return fd;
  close(fd);
  return -1;
}

void SendAtOnce(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

// Which node calls from there; nothing if none does.
std::optional<int> CallerAt(const sockaddr_in& address) {
  const in_addr_t host = ntohl(address.sin_addr.s_addr);
  if (host < kFirstCaller || host >= kFirstCaller + kCallersMax) return std::nullopt;
  return static_cast<int>(host - kFirstCaller);
}

std::string Text(in_addr_t host) {
  const in_addr address{htonl(host)};
  return inet_ntoa(address);
}

}  // namespace

StatusOr<int> FreePort() {
  // Below the range from which the kernel takes ports for outgoing connections: one that is free
  // now stays free while its node is down.
  static std::mt19937 random{std::random_device()()};
  for (int i = 0; i < 1000; ++i) {
    const int port = 20000 + static_cast<int>(random() % 12000);
    const int reserved = Bind(kReservedAt, port);  // until this process ends
    if (reserved < 0) continue;
    const int fd = Listen(port);
    close(fd < 0 ? reserved : fd);
    if (fd >= 0) return port;
  }
  return SystemError("find a free port");
}

Network::Network()
    : epoll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      punctuality_(Clock::now()) {
  Watch(wake_, &woken_);
  thread_ = std::thread([this] { Run(); });
}

Network::~Network() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  Wake();
  thread_.join();
  for (auto& [to, target] : targets_) {
    close(target.listener);
    for (const Connection& connection : target.connections) {
      close(connection.near);
      close(connection.far);
    }
  }
  close(wake_);
  close(epoll_);
}

std::string Network::AddressOf(int from) {
  return Text(kFirstCaller + static_cast<in_addr_t>(from));
}

void Network::Wake() {
  const uint64_t one = 1;
  (void)!write(wake_, &one, sizeof one);
}

void Network::Watch(int fd, bool* ready) const {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT | EPOLLET;
  event.data.ptr = ready;
  epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event);
}

StatusOr<int> Network::Add(int to, int port) {
  RAFTKV_ASSIGN_OR_RETURN(const int own_port, FreePort());
  const int listener = Listen(own_port);
  if (listener < 0) return SystemError("listen at port " + std::to_string(own_port));
  std::lock_guard lock(mutex_);
  Target& target = targets_[to];
  target.port = port;
  target.listener = listener;
  Watch(listener, &target.ready);
  return own_port;
}

void Network::Set(int from, int to, LinkState state) {
  std::lock_guard lock(mutex_);
  links_[{from, to}].state = state;
  if (state == LinkState::kReset) {
    for (Connection& connection : targets_.at(to).connections) {
      if (connection.from == from) connection.dead = true;
    }
  }
  Wake();
}

void Network::Delay(int from, int to, std::chrono::milliseconds delay) {
  std::lock_guard lock(mutex_);
  links_[{from, to}].delay = delay;
}

void Network::Thin(int from, int to, uint64_t bytes_per_s) {
  std::lock_guard lock(mutex_);
  links_[{from, to}].bytes_per_s = bytes_per_s;
}

void Network::Heal() {
  std::lock_guard lock(mutex_);
  for (auto& [to, target] : targets_) {
    for (Connection& connection : target.connections) {
      if (links_[{connection.from, to}].bytes_per_s == 0) continue;
      for (Pipe* pipe : {&connection.to_far, &connection.to_near}) {
        for (auto& [release, bytes] : pipe->chunks) release = {};
      }
    }
  }
  links_.clear();
  Wake();
}

std::string Network::trouble() const {
  std::lock_guard lock(mutex_);
  return trouble_;
}

void Network::Run() {
  std::array<epoll_event, 256> events;
  Clock::time_point next = Clock::now();
  for (;;) {
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now());
    const int count = epoll_wait(epoll_, events.data(), events.size(),
                                 static_cast<int>(std::max<int64_t>(0, wait.count())));
    std::lock_guard lock(mutex_);
    if (stop_) return;
    // Only this thread closes sockets, and not before here: all these are still there.
    for (int i = 0; i < count; ++i) *static_cast<bool*>(events[i].data.ptr) = true;
    const Clock::time_point now = Clock::now();
    punctuality_.Here(now);
    next = std::min(Round(now), punctuality_.due());
  }
}

Network::Clock::time_point Network::Round(Clock::time_point now) {
  Clock::time_point next = Clock::time_point::max();
  for (auto& [to, target] : targets_) {
    if (target.ready) Accept(to, &target);
    for (auto it = target.connections.begin(); it != target.connections.end();) {
      Connection& connection = *it;
      const Link& link = links_[{connection.from, to}];
      connection.dead |= connection.state() == LinkState::kReset;
      const bool is_open = link.state == LinkState::kOpen && connection.state() == LinkState::kOpen;
      for (Pipe* pipe : {&connection.to_far, &connection.to_near}) {
        if (pipe->blocked || pipe->chunks.empty()) continue;
        connection.ready |= pipe->chunks.front().first <= now;
      }
      // On a silent link bytes wait in the sockets.
      if (is_open && connection.ready) Carry(target.port, link, &connection, now);
      if (connection.dead) {
        close(connection.near);
        close(connection.far);
        it = target.connections.erase(it);
        continue;
      }
      if (is_open && connection.ready) next = now;
      for (const Pipe* pipe : {&connection.to_far, &connection.to_near}) {
        if (!is_open || pipe->blocked || pipe->chunks.empty()) continue;
        next = std::min(next, pipe->chunks.front().first);
      }
      ++it;
    }
  }
  return next;
}

void Network::Accept(int to, Target* target) {
  for (;;) {
    sockaddr_in address{};
    socklen_t size = sizeof address;
    const int near = accept4(target->listener, reinterpret_cast<sockaddr*>(&address), &size,
                             SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (near < 0) {
      if (errno == ECONNABORTED || errno == EINTR) continue;
      target->ready = errno != EAGAIN;  // else it is tried again: descriptors may come free
      if (target->ready) trouble_ = SystemError("take a call between nodes").message();
      return;
    }
    const std::optional<int> from = finder_ ? finder_(near) : CallerAt(address);
    if (!from && !finder_) {  // a finder also misses a node that has just been killed
      trouble_ = "a call between nodes came from " + Text(ntohl(address.sin_addr.s_addr)) +
                 ", where no node calls from";
    }
    if (!from || links_[{*from, to}].state == LinkState::kReset) {
      close(near);
      continue;
    }
    SendAtOnce(near);
    Connection& connection = target->connections.emplace_back();
    connection.from = *from;
    connection.near = near;
    if (tap_maker_) connection.tap = tap_maker_(*from);
    Watch(near, &connection.ready);
  }
}

bool Network::Connect(int port, Connection* connection) const {
  connection->far = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  SendAtOnce(connection->far);
  const sockaddr_in address = Address(INADDR_LOOPBACK, port);
  const int result =
      connect(connection->far, reinterpret_cast<const sockaddr*>(&address), sizeof address);
  if (result != 0 && errno != EINPROGRESS) return false;
  Watch(connection->far, &connection->ready);
  return true;
}

void Network::Carry(int port, const Link& link, Connection* connection,
                    Clock::time_point now) const {
  connection->ready = false;
  if (connection->dead) return;
  if (connection->far < 0 && !Connect(port, connection)) {
    connection->dead = true;
    return;
  }
  if (!connection->connected) {
    pollfd writable{connection->far, POLLOUT, 0};
    if (poll(&writable, 1, 0) <= 0) return;
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(connection->far, SOL_SOCKET, SO_ERROR, &error, &size);
    connection->connected = error == 0;
    connection->dead = error != 0;
    if (connection->dead) return;
  }
  const Flow there = Transfer(connection, Direction::kRequest, now, link);
  const Flow back = Transfer(connection, Direction::kResponse, now, link);
  // One side that is gone ends the connection: half-closed ones are of no use to gRPC.
  connection->dead = there == Flow::kEnded || back == Flow::kEnded;
  connection->ready = there == Flow::kMore || back == Flow::kMore;
}

Network::Flow Network::Transfer(Connection* connection, Direction direction, Clock::time_point now,
                                const Link& link) {
  const bool is_request = direction == Direction::kRequest;
  const int in = is_request ? connection->near : connection->far;
  const int out = is_request ? connection->far : connection->near;
  Pipe* const pipe = is_request ? &connection->to_far : &connection->to_near;
  Tap* const tap = connection->tap.get();
  const Flow received = Receive(in, pipe, now + link.delay, link.bytes_per_s, tap, direction);
  if (connection->state() != LinkState::kOpen) return Flow::kMore;
  if (!Deliver(out, pipe, now)) return Flow::kEnded;
  // An HTTP server may close as soon as it has written a response, which must still arrive whole.
  if (received == Flow::kEnded) return tap && pipe->bytes > 0 ? Flow::kIdle : Flow::kEnded;
  // A full pipe goes on when something of it is due, or the receiver has room.
  return pipe->bytes < kPipeBytesMax ? received : Flow::kIdle;
}

Network::Flow Network::Receive(int in, Pipe* pipe, Clock::time_point release, uint64_t bytes_per_s,
                               Tap* tap, Direction direction) {
  constexpr size_t kPacketBytes = 1400;
  std::array<char, 65536> buffer;
  for (size_t moved = 0; moved < kTurnBytesMax && pipe->bytes < kPipeBytesMax;) {
    const ssize_t size = read(in, buffer.data(), bytes_per_s == 0 ? buffer.size() : kPacketBytes);
    if (size == 0) return Flow::kEnded;
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return errno == EAGAIN ? Flow::kIdle : Flow::kEnded;
    if (bytes_per_s != 0) {
      if (!pipe->chunks.empty()) release = std::max(release, pipe->chunks.back().first);
      release += std::chrono::microseconds(static_cast<uint64_t>(size) * 1'000'000 / bytes_per_s);
    }
    const std::string_view bytes(buffer.data(), static_cast<size_t>(size));
    pipe->chunks.emplace_back(release, tap ? tap->Pass(direction, bytes) : std::string(bytes));
    pipe->bytes += pipe->chunks.back().second.size();
    moved += static_cast<size_t>(size);
  }
  return Flow::kMore;
}

bool Network::Deliver(int out, Pipe* pipe, Clock::time_point now) {
  pipe->blocked = false;
  while (!pipe->chunks.empty() && pipe->chunks.front().first <= now) {
    std::string& chunk = pipe->chunks.front().second;
    const ssize_t size = send(out, chunk.data(), chunk.size(), MSG_NOSIGNAL);
    if (size < 0) {
      pipe->blocked = errno == EAGAIN;
      return errno == EAGAIN || errno == EINTR;
    }
    pipe->bytes -= static_cast<size_t>(size);
    if (static_cast<size_t>(size) == chunk.size()) {
      pipe->chunks.pop_front();
    } else {
      chunk.erase(0, static_cast<size_t>(size));
    }
  }
  return true;
}

}  // namespace raftkv::torture
