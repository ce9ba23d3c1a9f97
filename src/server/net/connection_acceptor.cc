#include "server/net/connection_acceptor.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "rpc/connect.h"
#include "server/net/client_hello.h"
#include "server/net/header_guard.h"
#include "server/net/listening.h"
#include "server/net/peer_metadata.h"
#include "tls/credentials.h"

namespace raftkv::server {
namespace {

// How long to wait when the process, or the machine, has no descriptor left: nothing tells when
// there is one again, and the listeners are ready all the time.
constexpr auto kExhaustedPause = std::chrono::milliseconds(100);

// How long to wait for other threads to close the connections that have made room for new ones.
constexpr auto kClosingPause = std::chrono::milliseconds(1);

// How long a client may take to show its protocol, and then for the rest of a TLS handshake.
constexpr auto kSilenceMax = std::chrono::seconds(10);
// At a port that serves both gRPC and HTTP/1, a client may wait this long before its first byte, as
// connection pools and browsers do. This matches HTTP/1's idle timeout.
constexpr auto kUnusedMax = std::chrono::seconds(60);
// After so long, it may have to give its descriptor to another client.
constexpr auto kSilenceWhenFull = std::chrono::seconds(2);

// The TLS alert protocol_version (RFC 8446, 6).
constexpr char kVersionAlert[] = "\x15\x03\x03\x00\x02\x02\x46";
constexpr char kNeedsHttps[] =
    "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n"
    "Content-Length: 35\r\n\r\nThis port speaks TLS: use https://\n";

}  // namespace

class ConnectionAcceptor::Listener final : public rpc::EventLoop::Socket {
 public:
  Listener(ConnectionAcceptor* acceptor, int own_socket, const Url& url, bool has_both_schemes)
      : socket(own_socket),
        takes_plain(!url.is_https || has_both_schemes),
        takes_tls(acceptor->tls_.certificates != nullptr &&
                  (url.is_https || has_both_schemes || acceptor->tls_.at_http_urls)),
        acceptor_(acceptor),
        path_(url.socket_path) {
    acceptor_->loop_.Watch(socket, EPOLLIN, this);
    // Otherwise the system's queue of connections would overflow during many handshakes.
    acceptor_->loop_.Prefer(this);
  }
  ~Listener() override {
    acceptor_->loop_.Remove(socket, this);
    if (!path_.empty()) unlink(path_.c_str());
    close(socket);
  }

  void OnReady(uint32_t) override {
    constexpr int kAtOnceMax = 1024;
    for (int i = 0; i < kAtOnceMax && !is_paused_; ++i) {
      const int fd = accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd >= 0) {
        acceptor_->Add(fd, this);
        if (acceptor_->limit_->room().is_closing_many()) PauseFor(kClosingPause);
      } else if (errno == EAGAIN) {
        return;
      } else if (errno != EINTR && errno != ECONNABORTED) {
        acceptor_->limit_->CannotAccept(errno);
        PauseFor(kExhaustedPause);
      }
    }
  }

  const int socket;
  const bool takes_plain;
  const bool takes_tls;

 private:
  void PauseFor(std::chrono::milliseconds time) {
    Pause(true);
    acceptor_->loop_.SetTimer(rpc::EventLoop::Clock::now() + time, [this] { Pause(false); });
  }
  void Pause(bool is_paused) {
    is_paused_ = is_paused;
    acceptor_->loop_.ChangeEvents(socket, is_paused ? 0U : EPOLLIN, this);
  }

  ConnectionAcceptor* const acceptor_;
  const std::string path_;
  bool is_paused_ = false;
};

class ConnectionAcceptor::Newcomer final : public rpc::EventLoop::Socket {
 public:
  Newcomer(ConnectionAcceptor* acceptor, int socket, const Listener* listener,
           std::shared_ptr<ConnectionRoom::Tenant> tenant)
      : acceptor_(acceptor), socket_(socket), listener_(listener), tenant_(std::move(tenant)) {}
  ~Newcomer() override {
    if (const int socket = Release(); socket >= 0) rpc::CloseAccepted(socket, tenant_.get());
  }

  void Begin(std::list<Newcomer>::iterator place) {
    place_ = place;
    WaitForClient();
    // Edge-triggered, because the first bytes are only looked at, and stay in the socket.
    if (!acceptor_->loop_.Watch(socket_, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, this)) End();
  }

  void OnReady(uint32_t events) override {
    has_hung_up_ = has_hung_up_ || (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    has_news_ = is_away_;
    if (!is_away_ && (Advance() || (has_hung_up_ && !is_away_))) End();
  }

 private:
  void End() { acceptor_->newcomers_.erase(place_); }

  // Stops watching the socket, and returns it.
  int Release() {
    acceptor_->loop_.CancelTimer(timer_);
    acceptor_->loop_.CancelTimer(silence_timer_);
    if (socket_ >= 0) acceptor_->loop_.Remove(socket_, this);
    return std::exchange(socket_, -1);
  }

  void WaitForClient(rpc::EventLoop::Clock::time_point since = rpc::EventLoop::Clock::now()) {
    since_ = since;
    acceptor_->loop_.CancelTimer(timer_);
    timer_ = acceptor_->loop_.SetTimer(since_ + kSilenceMax, [this] { OnTimeout(); });
    tenant_->use.Set(ConnectionUse::kIdle);
    acceptor_->loop_.CancelTimer(silence_timer_);
    silence_timer_ = acceptor_->loop_.SetTimer(since_ + kSilenceWhenFull, [this] { OnSilence(); });
  }

  void OnSilence() {
    if (is_away_) return;  // OnBack sets the timer again
    char byte = 0;
    const bool waits_for_us =
        (tls_ != nullptr || bytes_seen_ == 0) && recv(socket_, &byte, 1, MSG_PEEK) > 0;
    if (waits_for_us) return;
    tenant_->use.Set(ConnectionUse::kExpendable);
    if (acceptor_->limit_->Allows(socket_) || !tenant_->is_guest()) return;
    // The few descriptors for guests are meant for probes and operators, who speak at once.
    tenant_->ReportRefusal();
    End();
  }

  void OnTimeout() {
    if (is_away_) return;  // OnBack sets the timer again
    is_late_ = true;
    // The client may have spoken long ago, while this thread made the handshakes of others.
    const auto since = since_;
    const bool is_over = Advance();
    is_late_ = false;
    if (!is_over && since_ != since) return;
    const bool is_silent = !is_over && listener_->takes_plain && bytes_seen_ == 0;
    if (is_silent && MayStayUnused()) {
      timer_ = acceptor_->loop_.SetTimer(rpc::EventLoop::Clock::now() + kSilenceMax,
                                         [this] { OnTimeout(); });
      return;
    }
    if ((!is_over && tls_ != nullptr && tls_->is_open()) ||
        (is_silent && !acceptor_->expects_grpc_)) {
      HandOver(acceptor_->take_http1_);
    } else if (is_silent) {
      // It may be a gRPC client that waits for the server's first bytes.
      HandOverAsHttp2();
    }
    End();
  }

  // Puts off the guess at the protocol, which may be wrong, unless room is short and the client holds
  // much of it. The HTTP/2 server soon closes a connection that stays silent.
  bool MayStayUnused() const {
    return acceptor_->expects_grpc_ && acceptor_->take_http1_ &&
           (!acceptor_->limit_->room().has_guests() || tenant_->Weight() == 0) &&
           rpc::EventLoop::Clock::now() - since_ < kUnusedMax;
  }

  // The functions below return true when the connection was passed on or is to be closed, and false
  // if more bytes have to come.
  bool Advance() {
    if (tls_ != nullptr) return ShakeHands();
    std::array<char, ClientHello::kBytesMax> bytes;
    const ssize_t size = recv(socket_, bytes.data(), bytes.size(), MSG_PEEK);
    if (size <= 0) return size == 0 || (errno != EAGAIN && errno != EINTR);
    bytes_seen_ = static_cast<size_t>(size);
    if (bytes_seen_ < rpc::kHttp2Start.size()) return false;
    const std::string_view start(bytes.data(), bytes_seen_);
    const bool is_tls = listener_->takes_tls && static_cast<uint8_t>(start[0]) == kTlsFirstByte;
    return is_tls ? SortTls(start) : SortPlain(start);
  }

  bool SortPlain(std::string_view start) {
    const bool is_http2 = start.starts_with(rpc::kHttp2Start);
    if (!listener_->takes_plain) {
      return Refuse(is_http2 ? "" : kNeedsHttps, "it does not use TLS, which this port needs");
    }
    if (is_http2 && acceptor_->take_raft_streams_) {
      const RaftStreamMark mark = ReadRaftStreamMark(start);
      if (mark.bytes_needed > 0) return false;
      if (mark.is_there) return HandOver(acceptor_->take_raft_streams_);
    }
    if (!is_http2 && acceptor_->take_http1_) return HandOver(acceptor_->take_http1_);
    return HandOverAsHttp2();
  }

  bool HandOverAsHttp2() {
    if (acceptor_->take_http2_) return HandOver(acceptor_->take_http2_);
    return HandOverToGrpc(/*is_tls=*/false);
  }

  bool HandOverToGrpc(bool is_tls) {
    tenant_->Leave();  // gRPC does not tell when it closes a socket
    acceptor_->GiveToGrpc(Release(), *listener_, is_tls);
    return true;
  }

  bool SortTls(std::string_view start) {
    const ClientHello hello = ReadClientHello(start);
    if (hello.state == ClientHello::State::kIncomplete) return false;
    if (hello.state == ClientHello::State::kRefused) {
      return Refuse("", "its first message is not one of TLS");
    }
    const bool needs_tls_1_3 = acceptor_->tls_.certificates->config().needs_tls_1_3;
    if (hello.newest_version < (needs_tls_1_3 ? kTls13 : kTls12)) {
      return Refuse({kVersionAlert, sizeof(kVersionAlert) - 1}, "its version of TLS is too old");
    }
    is_raft_stream_ = acceptor_->take_raft_streams_ &&
                      std::ranges::count(hello.protocols, kRaftStreamProtocol) > 0;
    if (!is_raft_stream_ && !acceptor_->take_http2_) return HandOverToGrpc(/*is_tls=*/true);
    tls_ = acceptor_->streams_.Make(socket_, /*is_tls=*/true);
    WaitForClient();
    return tls_ == nullptr || ShakeHands();
  }

  bool ShakeHands() {
    if (!acceptor_->handshakes_ || is_late_ || tls_->is_open())
      return !tls_->Handshake() || SortOpenTls();
    is_away_ = true;
    tenant_->use.Set(ConnectionUse::kIdle);
    left_at_ = rpc::EventLoop::Clock::now();
    acceptor_->handshakes_->Post([this] {
      acceptor_->loop_.Post(
          [this, goes_on = !acceptor_->is_stopped_ && tls_->Handshake()] { OnBack(goes_on); });
    });
    return false;
  }

  void OnBack(bool goes_on) {
    is_away_ = false;
    // The time spent waiting for a handshake thread does not count towards the client's timeout.
    WaitForClient(since_ + (rpc::EventLoop::Clock::now() - left_at_));
    if (!goes_on || SortOpenTls() || (has_hung_up_ && !has_news_)) return End();
    if (has_news_) OnReady(0);
  }

  bool SortOpenTls() {
    if (!tls_->is_open()) return false;
    if (is_raft_stream_) return HandOver(acceptor_->take_raft_streams_);
    const std::optional<bool> is_http2 = tls_->SpeaksHttp2();
    return is_http2 && HandOver(*is_http2 ? acceptor_->take_http2_ : acceptor_->take_http1_);
  }

  bool HandOver(const Take& take) {
    const int socket = Release();
    rpc::Accepted accepted = tls_ != nullptr
                                 ? rpc::Accepted{socket, std::move(tls_), /*is_tls=*/true}
                                 : rpc::Accepted::Plain(socket);
    tenant_->use.Set(ConnectionUse::kIdle);
    tenant_->use.NoteCall();
    tenant_->Settle(IdleConnectionBytes(&take != &acceptor_->take_http1_, accepted.is_tls),
                    accepted.bytes->PeerName());
    accepted.slot = tenant_;
    take(std::move(accepted));
    return true;
  }

  bool Refuse(std::string_view answer, const std::string& reason) const {
    tls::LogRefusal(rpc::AddressOf(socket_), /*subject=*/"", reason);
    // Closing a socket with unread bytes would reset the connection, and the answer would be lost.
    std::array<char, ClientHello::kBytesMax> unread;
    (void)recv(socket_, unread.data(), unread.size(), 0);
    (void)send(socket_, answer.data(), answer.size(), MSG_NOSIGNAL);
    return true;
  }

  ConnectionAcceptor* const acceptor_;
  int socket_;  // -1: it was passed on
  const Listener* const listener_;
  const std::shared_ptr<ConnectionRoom::Tenant> tenant_;
  std::list<Newcomer>::iterator place_;
  rpc::EventLoop::Clock::time_point since_;  // it is the client's turn
  rpc::EventLoop::Clock::time_point left_at_;
  rpc::EventLoop::Timer timer_;
  rpc::EventLoop::Timer silence_timer_;
  size_t bytes_seen_ = 0;
  std::unique_ptr<rpc::ByteStream> tls_;  // once the handshake has begun
  bool is_raft_stream_ = false;
  bool is_away_ = false;   // another thread uses `tls_`
  bool has_news_ = false;  // an event has come meanwhile
  bool has_hung_up_ = false;
  bool is_late_ = false;  // this is its last chance, whose result is needed at once
};

ConnectionAcceptor::ConnectionAcceptor(ConnectionLimit* limit, const AcceptorTls& tls)
    : limit_(limit), tls_(tls), streams_(tls.certificates) {}

ConnectionAcceptor::~ConnectionAcceptor() { Stop(); }

StatusOr<std::unique_ptr<ConnectionAcceptor>> ConnectionAcceptor::Listen(
    const std::vector<Url>& urls, ConnectionLimit* limit, const AcceptorTls& tls) {
  std::unique_ptr<ConnectionAcceptor> acceptor(new ConnectionAcceptor(limit, tls));
  for (const Url& url : urls) {
    if (url.is_https && tls.certificates == nullptr) {
      return InvalidArgument("can't listen on " + url.ToString() + " without a certificate");
    }
    // As in etcd, http:// and https:// may share an address.
    Url twin = url;
    twin.is_https = !url.is_https;
    const size_t twin_at = std::ranges::find(urls, twin) - urls.begin();
    const bool has_twin = twin_at < urls.size() && (url.port != 0 || url.is_unix());
    if (has_twin && twin_at < acceptor->ports_.size()) {
      acceptor->ports_.push_back(acceptor->ports_[twin_at]);
      continue;
    }
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<int> sockets, ListenAt(url));
    for (const int socket : sockets)
      acceptor->listeners_.emplace_back(acceptor.get(), socket, url, has_twin);
    acceptor->ports_.push_back(PortOf(sockets.front()));
  }
  return acceptor;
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

void ConnectionAcceptor::Start() { loop_.Start("accept"); }

void ConnectionAcceptor::Stop() {
  loop_.Stop();
  is_stopped_ = true;
  if (handshakes_) handshakes_->Stop();
  newcomers_.clear();
  listeners_.clear();
}

void ConnectionAcceptor::Add(int socket, const Listener* listener) {
  std::shared_ptr<ConnectionRoom::Tenant> tenant = limit_->room().Admit(
      limit_, socket,
      listener->takes_tls ? kHandshakeBytes
                          : IdleConnectionBytes(/*is_http2=*/true, /*is_tls=*/false));
  if (tenant == nullptr) {
    close(socket);
  } else if (take_http1_ || take_raft_streams_ || listener->takes_tls) {
    const auto place =
        newcomers_.emplace(newcomers_.end(), this, socket, listener, std::move(tenant));
    place->Begin(place);
  } else {
    tenant->Leave();
    GiveToGrpc(socket, *listener, /*is_tls=*/false);
  }
}

void ConnectionAcceptor::GiveToGrpc(int socket, const Listener& listener, bool is_tls) {
  if (!is_tls) GuardHeaders(socket);
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
  connection.listener_fd = listener.socket;
  connection.fd = socket;
  (is_tls ? tls_grpc_ : plain_grpc_)->HandleNewConnection(&connection);
}

}  // namespace raftkv::server
