#include "rpc/server.h"

#include <openssl/x509.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "common/log.h"
#include "rpc/connect.h"

namespace raftkv::rpc {
namespace {

// A connection on which nobody speaks HTTP/2 by then, or agrees on TLS, is closed.
constexpr auto kBeginMax = std::chrono::seconds(10);
// After so long without a sign of life from its machine, a connection is closed.
constexpr auto kClientSilenceMax = std::chrono::seconds(60);

}  // namespace

class Server::Client final : public EventLoop::Socket {
 public:
  Client(Server* server, int socket, std::unique_ptr<ByteStream> bytes)
      : server_(server),
        socket_(socket),
        connection_(std::move(bytes), {.side = Connection::Side::kServer,
                                       .message_bytes_max = server->options_.message_bytes_max,
                                       .settings = {},
                                       .accept = [this] { return Accept(); },
                                       .wants_to_send = [this] { FlushSoon(); }}) {
    NoticeSilence(socket, kClientSilenceMax);
    begin_timer_ = server_->loop_->SetTimer(EventLoop::Clock::now() + kBeginMax, [this] {
      if (!connection_.has_begun()) server_->Remove(this);
    });
    FlushSoon();  // the settings
  }
  ~Client() override {
    server_->buffered_bytes_ -= buffered_bytes_;
    server_->loop_->CancelTimer(begin_timer_);
    server_->loop_->Remove(socket_, this);
    // Closing a socket with unread bytes would reset the connection, and answers on their way
    // would be lost.
    std::array<char, 4096> unread;
    for (int i = 0; i < 64 && recv(socket_, unread.data(), unread.size(), MSG_DONTWAIT) > 0; ++i) {
    }
    close(socket_);
  }

  bool Watch() { return server_->loop_->Watch(socket_, events_, this); }
  size_t buffered_bytes() const { return buffered_bytes_; }
  std::string address() const { return AddressOf(socket_); }
  void RefuseCalls() { connection_.RefuseCalls(); }

  void OnReady(uint32_t) override {
    if (!connection_.Receive()) {
      // nghttp2 may have something to say about why.
      (void)connection_.Send();
      server_->Remove(this);
      return;
    }
    FlushSoon();
  }

  void Flush() override {
    is_to_flush_ = false;
    if (!connection_.Send()) {
      server_->Remove(this);
      return;
    }
    const uint32_t events = connection_.events();
    if (events != std::exchange(events_, events))
      server_->loop_->ChangeEvents(socket_, events, this);
    server_->buffered_bytes_ -= std::exchange(buffered_bytes_, connection_.buffered_bytes());
    server_->buffered_bytes_ += buffered_bytes_;
    server_->RemoveLargestIfFull();  // last, because it may delete this client
  }

 private:
  void FlushSoon() {
    if (!std::exchange(is_to_flush_, true)) server_->loop_->FlushSoon(this);
  }

  // While the server stops, this refuses calls that come before the client has read so. It may repeat
  // them elsewhere.
  Stream* Accept() { return server_->refuses_ ? nullptr : server_->accept_(ReadCaller()); }

  // Made for the first call: the TLS handshake is complete by then.
  const std::shared_ptr<const Caller>& ReadCaller() {
    if (caller_ == nullptr) {
      auto caller = std::make_shared<Caller>();
      caller->connection = ++server_->last_connection_;
      caller->address = AddressOf(socket_);
      if (X509* certificate = connection_.bytes().PeerCertificate()) {
        caller->certificate_name = tls::CommonName(certificate);
        X509_up_ref(certificate);
        caller->certificate.reset(certificate);
      }
      caller_ = std::move(caller);
      if (server_->options_.is_urgent) server_->loop_->Prefer(this);
    }
    return caller_;
  }

  Server* const server_;
  const int socket_;
  EventLoop::Timer begin_timer_;
  uint32_t events_ = EPOLLIN;
  size_t buffered_bytes_ = 0;  // as the server has counted them
  bool is_to_flush_ = false;
  std::shared_ptr<const Caller> caller_;
  Connection connection_;  // last: its calls use the rest
};

Server::Server(EventLoop* loop, ByteStreams streams, const Options& options, Accept accept)
    : loop_(loop), options_(options), accept_(std::move(accept)), streams_(std::move(streams)) {}

Server::~Server() { Shutdown(std::chrono::system_clock::time_point::min()); }

void Server::Take(int socket, bool is_tls) {
  {
    std::lock_guard lock(mutex_);
    ++open_;
  }
  loop_->Post([this, socket, is_tls] { Add(socket, is_tls); });
}

void Server::Add(int socket, bool is_tls) {
  std::unique_ptr<ByteStream> bytes = refuses_ ? nullptr : streams_.Make(socket, is_tls);
  if (bytes == nullptr) {
    close(socket);
    CountDown();
    return;
  }
  auto* client = new Client(this, socket, std::move(bytes));  // deleted by Remove
  clients_.insert(client);
  if (!client->Watch()) Remove(client);
}

void Server::Remove(Client* client) {
  clients_.erase(client);
  delete client;
  CountDown();
}

void Server::RemoveLargestIfFull() {
  if (buffered_bytes_ <= options_.buffered_bytes_max) return;
  Client* const largest = std::ranges::max(clients_, {}, &Client::buffered_bytes);
  LogWarning(
      "closed the connection of {}: unfinished requests and unread answers take too much memory, "
      "and it had the most ({} bytes)",
      largest->address(), largest->buffered_bytes());
  Remove(largest);
}

void Server::CountDown() {
  std::lock_guard lock(mutex_);
  --open_;
  changed_.notify_all();
}

void Server::Shutdown(std::chrono::system_clock::time_point deadline) {
  const auto all_closed = [this] { return open_ == 0; };
  std::unique_lock lock(mutex_);
  if (all_closed()) return;
  // The tasks count, too: the last connection may end by itself before they run.
  const auto post = [this](auto task) {
    ++open_;
    loop_->Post([this, task] {
      task();
      CountDown();
    });
  };
  post([this] {
    refuses_ = true;
    for (Client* client : clients_) client->RefuseCalls();
  });
  if (changed_.wait_until(lock, deadline, all_closed)) return;
  post([this] {
    while (!clients_.empty()) Remove(*clients_.begin());
  });
  changed_.wait(lock, all_closed);
}

}  // namespace raftkv::rpc
