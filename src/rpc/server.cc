#include "rpc/server.h"

#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>
#include <vector>

#include "common/log.h"
#include "rpc/connect.h"
#include "server/admission/rooms/memory_hold.h"
#include "server/admission/rooms/port_room.h"

namespace raftkv::rpc {
namespace {

// A connection on which nobody speaks HTTP/2 by then is closed.
constexpr auto kBeginMax = std::chrono::seconds(10);
// After so long without a sign of life from its machine, a connection is closed.
constexpr auto kClientSilenceMax = std::chrono::seconds(60);

}  // namespace

class Server::Client final : public EventLoop::Socket {
 public:
  Client(Server* server, Accepted accepted)
      : server_(server),
        socket_(accepted.socket),
        is_tls_(accepted.is_tls),
        slot_(std::move(accepted.slot)),
        connection_(std::move(accepted.bytes),
                    {.side = Connection::Side::kServer,
                     .message_bytes_max = server->options_.message_bytes_max,
                     .stream_window = server->options_.stream_window,
                     .settings = {},
                     .accept = [this] { return Accept(); },
                     .wants_to_send = [this] { FlushSoon(); },
                     .has_room_for = [this](size_t bytes) { return HasRoomFor(bytes); },
                     .is_full_with = [this](size_t bytes) { return IsFullWith(bytes); },
                     .traffic = &server->traffic_}) {
    NoticeSilence(socket_, kClientSilenceMax);
    begin_timer_ = server_->loop_->SetTimer(EventLoop::Clock::now() + kBeginMax, [this] {
      if (!connection_.has_begun()) server_->Remove(this);
    });
    FlushSoon();  // the settings
  }
  ~Client() override {
    server_->CountBuffered(buffered_bytes_, 0);
    server_->loop_->CancelTimer(begin_timer_);
    server_->loop_->Remove(socket_, this);
    // Closing a socket with unread bytes would reset the connection, and answers on their way
    // would be lost.
    std::array<char, 4096> unread;
    for (int i = 0; i < 64 && recv(socket_, unread.data(), unread.size(), MSG_DONTWAIT) > 0; ++i) {
    }
    CloseAccepted(socket_, slot_.get());
  }

  bool Watch() { return server_->loop_->Watch(socket_, events_, this); }
  size_t buffered_bytes() const { return buffered_bytes_; }
  Holder holder() const { return caller_ != nullptr ? caller_->holder : Holder(); }
  std::string address() const { return AddressOf(socket_); }
  void RefuseCalls() { connection_.RefuseCalls(); }
  bool has_calls() const { return connection_.streams() > 0; }
  uint64_t weight() const { return WeightOf(slot_.get()); }
  // Orders connections by when they give way: first those without calls, then those of the largest
  // client, then the oldest.
  auto rank() const { return std::tuple(has_calls(), UINT64_MAX - weight(), since_); }

  void OnReady(uint32_t) override {
    if (!connection_.Receive()) {
      // nghttp2 may have something to say about why.
      (void)connection_.Send();
      server_->Remove(this);
      return;
    }
    if (connection_.is_favored()) server_->loop_->Favor(socket_, this);
    FlushSoon();
  }

  void Flush() override {
    is_to_flush_ = false;
    connection_.KeepBuffers(server_->room_->MayKeepSpares());
    if (!connection_.Send()) {
      server_->Remove(this);
      return;
    }
    const uint32_t events = connection_.events();
    if (events != std::exchange(events_, events))
      server_->loop_->ChangeEvents(socket_, events, this);
    if (slot_ != nullptr) slot_->use.Set(has_calls() ? ConnectionUse::kBusy : without_calls_);
    CountBuffered();
    server_->RemoveLargestIfFull();  // last, because it may delete this client
  }

 private:
  void CountBuffered() {
    const size_t before = std::exchange(buffered_bytes_, connection_.buffered_bytes());
    server_->CountBuffered(before, buffered_bytes_);
    buffers_.Resize(buffered_bytes_);
  }

  bool IsFullWith(size_t bytes) { return server_->room_->IsConnectionFull(bytes, holder()); }
  bool HasRoomFor(size_t bytes) {
    buffers_.SetHolder(holder());
    CountBuffered();
    return server_->room_->Admit(&buffers_, bytes, holder());
  }

  void FlushSoon() {
    if (!std::exchange(is_to_flush_, true)) server_->loop_->FlushSoon(this);
  }

  // While the server stops, this refuses calls that come before the client has read so. It may repeat
  // them elsewhere.
  Stream* Accept() {
    if (slot_ != nullptr) slot_->use.NoteCall();
    return server_->refuses_ ? nullptr : server_->accept_(ReadCaller());
  }

  const std::shared_ptr<const Caller>& ReadCaller() {
    if (caller_ == nullptr) {
      auto caller = std::make_shared<Caller>();
      static std::atomic<uint64_t> last_connection{0};
      caller->connection = ++last_connection;
      caller->address = AddressOf(socket_);
      caller->is_tls = is_tls_;
      caller->slot = slot_;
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
  const bool is_tls_;
  const std::shared_ptr<Slot> slot_;
  const ConnectionUse::State without_calls_ =
      server_->options_.connections_max == 0 ? ConnectionUse::kIdle : ConnectionUse::kExpendable;
  const EventLoop::Clock::time_point since_ = EventLoop::Clock::now();
  EventLoop::Timer begin_timer_;
  uint32_t events_ = EPOLLIN;
  size_t buffered_bytes_ = 0;  // as the server has counted them
  MemoryHold buffers_{server_->room_->memory, MemoryBudget::kConnections};
  bool is_to_flush_ = false;
  std::shared_ptr<const Caller> caller_;
  Connection connection_;  // last: its calls use the rest
};

Server::Server(EventLoop* loop, const Options& options, Accept accept)
    : loop_(loop), options_(options), accept_(std::move(accept)) {}

Server::~Server() { Shutdown(std::chrono::system_clock::time_point::min()); }

void Server::Take(Accepted accepted) {
  {
    std::lock_guard lock(mutex_);
    ++open_;
  }
  loop_->Post([this, accepted = std::move(accepted)]() mutable { Add(std::move(accepted)); });
}

bool Server::MakeRoomFor(const Accepted& accepted) {
  if (options_.connections_max == 0) return true;
  return AdmitAtPort(clients_.size(), options_.connections_max, accepted.slot.get(), [this] {
    Client* const first = std::ranges::min(clients_, {}, &Client::rank);
    if (first->has_calls()) return false;
    Remove(first);
    return true;
  });
}

void Server::Add(Accepted accepted) {
  if (refuses_ || !MakeRoomFor(accepted)) {
    CloseAccepted(accepted.socket, accepted.slot.get());
    CountDown();
    return;
  }
  const bool may_have_bytes = accepted.is_tls;           // see ByteStream::SpeaksHttp2
  auto* client = new Client(this, std::move(accepted));  // deleted by Remove
  clients_.insert(client);
  if (!client->Watch()) {
    Remove(client);
  } else if (may_have_bytes) {
    client->OnReady(EPOLLIN);
  }
}

void Server::Remove(Client* client) {
  clients_.erase(client);
  delete client;
  CountDown();
}

size_t Server::connections() {
  std::lock_guard lock(mutex_);
  return open_;
}

void Server::CountBuffered(size_t before, size_t after) {
  if (before == after) return;
  buffered_bytes_ += after - before;
  room_->Count(before, after);
}

void Server::RemoveLargestIfFull() {
  if (!room_->IsOverfull(buffered_bytes_)) return;
  Client* const largest = std::ranges::max(clients_, {}, &Client::buffered_bytes);
  LogWarning(
      "closed the connection of {}: unfinished requests and unread answers take too much memory, "
      "and it had the most ({} bytes)",
      largest->address(), largest->buffered_bytes());
  room_->NoteRefusal(largest->holder());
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
