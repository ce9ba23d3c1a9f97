#include "server/net/connection_acceptor.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "common/log.h"
#include "server/net/header_guard.h"
#include "server/net/peer_metadata.h"
#include "tls/credentials.h"

namespace raftkv::server {
namespace {

// How long to wait when the process, or the machine, has no descriptor left: nothing tells when
// there is one again, and the listeners are ready all the time.
constexpr int kExhaustedPauseMs = 100;

// HTTP/2 begins so (RFC 9113, 3.4), and no request of HTTP/1 does.
constexpr char kHttp2Start[] = "PRI ";
// How long a connection may take to show its protocol, and how many such connections there may be
// at once. See GiveUp for the others.
constexpr auto kSilenceMax = std::chrono::seconds(10);
constexpr size_t kSilentMax = 1024;

// Limits the rate of TLS handshakes. They are made on the event loop's thread, which must also
// send heartbeats, and one with an RSA key takes about a millisecond.
constexpr auto kHandshakeInterval = std::chrono::milliseconds(2);
constexpr int kHandshakesAtOnce = 50;

// The TLS alert protocol_version (RFC 8446, 6).
constexpr char kVersionAlert[] = "\x15\x03\x03\x00\x02\x02\x46";
constexpr char kNeedsHttps[] =
    "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n"
    "Content-Length: 35\r\n\r\nThis port speaks TLS: use https://\n";

// Makes poll report a socket only when `bytes` bytes have arrived, or no more will.
void ReportAfter(int socket, size_t bytes) {
  const int size = static_cast<int>(bytes);
  setsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &size, sizeof(size));
}

// A socket that listens at `address`, or -1 and errno.
int ListenAt(const sockaddr* address, socklen_t size) {
  const int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int yes = 1;
  const int no = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  // Accepted connections inherit it.
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
  // "::" stands for all addresses, those of IPv4 too.
  if (address->sa_family == AF_INET6) {
    setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof(no));
  }
  if (bind(fd, address, size) == 0 && listen(fd, SOMAXCONN) == 0) return fd;
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

int PortOf(int listener) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6&>(address).sin6_port
                                             : reinterpret_cast<sockaddr_in&>(address).sin_port);
}

Status CannotListen(const Url& url, const std::string& reason) {
  return {Code::kUnavailable, "can't listen on " + url.HostPort() +
                                  ": the port is in use or the address is not this machine's; "
                                  "stop what uses it or choose another URL (" +
                                  reason + ")"};
}

}  // namespace

ConnectionAcceptor::ConnectionAcceptor(ConnectionLimit* limit, const AcceptorTls& tls)
    : limit_(limit), tls_(tls), stop_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

ConnectionAcceptor::~ConnectionAcceptor() {
  Stop();
  close(stop_);
}

StatusOr<std::unique_ptr<ConnectionAcceptor>> ConnectionAcceptor::Listen(
    const std::vector<Url>& urls, ConnectionLimit* limit, const AcceptorTls& tls) {
  std::unique_ptr<ConnectionAcceptor> acceptor(new ConnectionAcceptor(limit, tls));
  for (const Url& url : urls) RAFTKV_RETURN_IF_ERROR(acceptor->AddPort(url));
  return acceptor;
}

void ConnectionAcceptor::AddListener(int socket, const Url& url) {
  const bool takes_tls = tls_.certificates != nullptr && (url.is_https || tls_.at_http_urls);
  listeners_.push_back({socket, /*takes_plain=*/!url.is_https, takes_tls});
}

Status ConnectionAcceptor::AddPort(const Url& url) {
  if (url.is_https && tls_.certificates == nullptr) {
    return InvalidArgument("can't listen on " + url.ToString() + " without a certificate");
  }
  // As gRPC has it, and etcd: both mean all of the machine's addresses.
  const bool everywhere = url.host == "0.0.0.0" || url.host == "::";
  if (everywhere) {
    sockaddr_in6 any{};
    any.sin6_family = AF_INET6;
    any.sin6_port = htons(url.port);
    const int fd = ListenAt(reinterpret_cast<sockaddr*>(&any), sizeof(any));
    if (fd >= 0) {
      AddListener(fd, url);
      ports_.push_back(PortOf(fd));
      return Status::Ok();
    }
    if (errno == EADDRINUSE) return CannotListen(url, std::strerror(errno));
    // There is no IPv6 here.
  }
  addrinfo hints{};
  hints.ai_family = everywhere ? AF_INET : AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(everywhere ? "0.0.0.0" : url.host.c_str(),
                                std::to_string(url.port).c_str(), &hints, &found);
  if (error != 0) return CannotListen(url, gai_strerror(error));
  // A name may stand for several addresses, some of which this machine does not have ("localhost"
  // without IPv6): one is enough. But what another process has is a reason to refuse.
  int port = 0;
  int reason = 0;
  for (const addrinfo* at = found; at != nullptr && reason != EADDRINUSE; at = at->ai_next) {
    const int fd = ListenAt(at->ai_addr, at->ai_addrlen);
    if (fd < 0) {
      reason = errno;
      continue;
    }
    AddListener(fd, url);
    if (port == 0) port = PortOf(fd);
  }
  freeaddrinfo(found);
  if (port == 0 || reason == EADDRINUSE) return CannotListen(url, std::strerror(reason));
  ports_.push_back(port);
  return Status::Ok();
}

void ConnectionAcceptor::AddTo(grpc::ServerBuilder* builder) {
  constexpr auto kFromFd = grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD;
  if (std::ranges::any_of(listeners_, &Listener::takes_plain)) {
    plain_grpc_ = builder->experimental().AddExternalConnectionAcceptor(
        kFromFd, grpc::InsecureServerCredentials());
  }
  if (std::ranges::any_of(listeners_, &Listener::takes_tls)) {
    tls_grpc_ = builder->experimental().AddExternalConnectionAcceptor(
        kFromFd, tls::MakeServerCredentials(tls_.certificates));
  }
}

void ConnectionAcceptor::Start() {
  thread_ = std::thread([this] { Run(); });
}

void ConnectionAcceptor::Stop() {
  if (thread_.joinable()) {
    eventfd_write(stop_, 1);
    thread_.join();
  }
  for (const Listener& listener : listeners_) close(listener.socket);
  listeners_.clear();
}

void ConnectionAcceptor::Run() {
  using Clock = std::chrono::steady_clock;
  pthread_setname_np(pthread_self(), "accept");
  std::vector<pollfd> polled;
  bool exhausted = false;
  for (;;) {
    polled.assign(1, {stop_, POLLIN, 0});
    int wait_ms = exhausted ? kExhaustedPauseMs : -1;
    for (const Silent& connection : silent_) {
      // poll ignores negative descriptors.
      polled.push_back({connection.waits_for_turn ? -1 : connection.socket, POLLIN, 0});
      const auto next = connection.waits_for_turn ? next_handshake_ : silent_.front().deadline;
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()).count();
      const int left_ms = static_cast<int>(std::max<int64_t>(left, 0));
      wait_ms = wait_ms < 0 ? left_ms : std::min(wait_ms, left_ms);
    }
    for (const Listener& listener : listeners_) {
      if (!exhausted) polled.push_back({listener.socket, POLLIN, 0});
    }
    poll(polled.data(), polled.size(), wait_ms);
    if (polled[0].revents != 0) break;
    const auto now = Clock::now();
    for (size_t i = 0; i < silent_.size(); ++i) {
      Silent& connection = silent_[i];
      const bool has_news =
          connection.waits_for_turn ? now >= next_handshake_ : polled[i + 1].revents != 0;
      connection.is_over = has_news && Sort(&connection);
      if (connection.is_over || now < connection.deadline) continue;
      GiveUp(connection);
      connection.is_over = true;
    }
    std::erase_if(silent_, [](const Silent& connection) { return connection.is_over; });
    exhausted = false;
    for (const Listener& listener : listeners_) exhausted |= !AcceptAll(listener);
  }
  for (const Silent& connection : silent_) close(connection.socket);
}

// Takes the connections that wait. False when one could not be taken, for want of a descriptor
// mostly.
bool ConnectionAcceptor::AcceptAll(const Listener& listener) {
  for (;;) {
    const int fd = accept4(listener.socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
      if (errno == EAGAIN) return true;
      if (errno == EINTR || errno == ECONNABORTED) continue;
      limit_->CannotAccept(errno);
      return false;
    }
    if (!limit_->Admit(fd)) {
      close(fd);
    } else if (take_http_ || take_raft_streams_ || listener.takes_tls) {
      WaitForFirstBytes(fd, listener);
    } else {
      GiveToGrpc(fd, listener, /*is_tls=*/false);
    }
  }
}

void ConnectionAcceptor::WaitForFirstBytes(int socket, const Listener& listener) {
  if (silent_.size() >= kSilentMax) {
    GiveUp(silent_.front());
    silent_.erase(silent_.begin());
  }
  constexpr size_t kFirstBytes = sizeof(kHttp2Start) - 1;
  ReportAfter(socket, kFirstBytes);
  silent_.push_back(
      {socket, &listener, std::chrono::steady_clock::now() + kSilenceMax, kFirstBytes});
}

// Passes a connection to the server for its protocol. Returns false if it must wait for more bytes
// or for its turn.
bool ConnectionAcceptor::Sort(Silent* connection) {
  const int socket = connection->socket;
  std::array<char, ClientHello::kBytesMax> bytes;
  const ssize_t size = recv(socket, bytes.data(), bytes.size(), MSG_PEEK);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (size < static_cast<ssize_t>(connection->bytes_needed)) {  // the client has gone
    close(socket);
    return true;
  }
  const std::string_view start(bytes.data(), static_cast<size_t>(size));
  const Listener& listener = *connection->listener;
  if (listener.takes_tls && static_cast<uint8_t>(start[0]) == kTlsFirstByte) {
    return SortTls(connection, start);
  }
  const bool is_grpc = start.starts_with(kHttp2Start);
  if (!listener.takes_plain) {
    Refuse(socket, is_grpc ? "" : kNeedsHttps, "it does not use TLS, which this port needs");
    return true;
  }
  if (is_grpc && take_raft_streams_) {
    const RaftStreamMark mark = ReadRaftStreamMark(start);
    if (mark.bytes_needed > 0) return WaitFor(mark.bytes_needed, connection);
    if (mark.is_there) {
      ReportAfter(socket, 1);
      take_raft_streams_(socket, /*is_tls=*/false);
      return true;
    }
  }
  if (is_grpc || !take_http_) {
    GiveToGrpc(socket, listener, /*is_tls=*/false);
  } else {
    ReportAfter(socket, 1);
    take_http_(socket, /*is_tls=*/false);
  }
  return true;
}

// Has the connection looked at again when so many bytes of it have arrived. Returns false.
bool ConnectionAcceptor::WaitFor(size_t bytes, Silent* connection) {
  connection->bytes_needed = bytes;
  ReportAfter(connection->socket, bytes);
  return false;
}

// Does the same for a connection that begins with TLS.
bool ConnectionAcceptor::SortTls(Silent* connection, std::string_view start) {
  const int socket = connection->socket;
  const ClientHello hello = ReadClientHello(start);
  if (hello.state == ClientHello::State::kIncomplete) {
    return WaitFor(hello.bytes_needed, connection);
  }
  if (hello.state == ClientHello::State::kRefused) {
    Refuse(socket, "", "its first message is not one of TLS");
  } else if (hello.newest_version < (tls_.needs_tls_1_3 ? kTls13 : kTls12)) {
    Refuse(socket, {kVersionAlert, sizeof(kVersionAlert) - 1}, "its version of TLS is too old");
  } else if (hello.is_grpc() || !take_http_) {
    connection->waits_for_turn = !MayBeginHandshake();
    if (connection->waits_for_turn) return false;
    if (take_raft_streams_ && std::ranges::count(hello.protocols, kRaftStreamProtocol) > 0) {
      ReportAfter(socket, 1);
      take_raft_streams_(socket, /*is_tls=*/true);
    } else {
      GiveToGrpc(socket, *connection->listener, /*is_tls=*/true);
    }
  } else {
    ReportAfter(socket, 1);
    take_http_(socket, /*is_tls=*/true);
  }
  return true;
}

bool ConnectionAcceptor::MayBeginHandshake() {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_handshake_) return false;
  next_handshake_ =
      std::max(next_handshake_, now - kHandshakesAtOnce * kHandshakeInterval) + kHandshakeInterval;
  return true;
}

// Ends the wait for a connection that does not show its protocol. If it may be a gRPC client that
// waits for the server's first bytes, gRPC gets it, and closes it after a while.
void ConnectionAcceptor::GiveUp(const Silent& connection) {
  const bool has_begun = connection.bytes_needed > sizeof(kHttp2Start) - 1;
  if (connection.listener->takes_plain && !has_begun) {
    GiveToGrpc(connection.socket, *connection.listener, /*is_tls=*/false);
  } else {
    close(connection.socket);
  }
}

// Sends `answer` and closes the connection.
void ConnectionAcceptor::Refuse(int socket, std::string_view answer, std::string_view reason) {
  if (log_pause_.Over()) LogWarning("refused a connection: {}", reason);
  // Closing a socket with unread bytes would reset the connection, and the answer would be lost.
  std::array<char, ClientHello::kBytesMax> unread;
  (void)recv(socket, unread.data(), unread.size(), 0);
  (void)send(socket, answer.data(), answer.size(), MSG_NOSIGNAL);
  close(socket);
}

void ConnectionAcceptor::GiveToGrpc(int socket, const Listener& listener, bool is_tls) {
  ReportAfter(socket, 1);
  if (take_grpc_) {
    take_grpc_(socket, is_tls);
    return;
  }
  if (!is_tls) GuardHeaders(socket);
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
  connection.listener_fd = listener.socket;
  connection.fd = socket;
  (is_tls ? tls_grpc_ : plain_grpc_)->HandleNewConnection(&connection);
}

}  // namespace raftkv::server
