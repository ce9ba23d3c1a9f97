#include "bench/channel.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace raftkv::bench {
namespace {

// From one attempt to connect to the next.
constexpr auto kRetryPause = std::chrono::milliseconds(100);
// A range of a million keys is an answer, too.
constexpr size_t kAnswerBytesMax = size_t{1} << 30;

}  // namespace

Channel::Channel(rpc::EventLoop* loop, rpc::ByteStreams* streams, Options options)
    : loop_(loop),
      streams_(streams),
      options_(std::move(options)),
      host_(options_.server.HostPort()) {}

Channel::~Channel() {
  loop_->CancelTimer(retry_timer_);
  if (socket_ < 0) return;
  loop_->Remove(socket_, this);
  connection_.reset();
  close(socket_);
}

void Channel::Connect() {
  last_attempt_ = std::chrono::steady_clock::now();
  if (const std::string error = TryConnect(); !error.empty()) Close(error);
}

std::string Channel::TryConnect() {
  const Url& server = options_.server;
  if (addresses_.empty()) addresses_ = rpc::LookUp(server);
  if (addresses_.empty()) return "no address is known for this host";
  socket_ = rpc::BeginConnect(addresses_[attempts_++ % addresses_.size()]);
  if (socket_ < 0) return std::strerror(errno);
  std::unique_ptr<rpc::ByteStream> bytes = streams_->Make(socket_, server.is_https, server.host);
  if (bytes == nullptr) return "TLS can't be used";
  events_ = EPOLLIN | EPOLLOUT;  // it can be written to once it is connected
  if (!loop_->Watch(socket_, events_, this)) return std::strerror(errno);
  connection_.emplace(std::move(bytes),
                      rpc::Connection::Options{.side = rpc::Connection::Side::kClient,
                                               .message_bytes_max = kAnswerBytesMax,
                                               .settings = {},
                                               .accept = nullptr,
                                               .wants_to_send = [this] { FlushSoon(); }});
  return "";
}

void Channel::Close(const std::string& reason) {
  const bool was_connected = std::exchange(is_connected_, false);
  if (socket_ >= 0) {
    loop_->Remove(socket_, this);
    is_to_flush_ = false;
    connection_.reset();  // who calls again in here waits for the next connection
    close(std::exchange(socket_, -1));
  }
  retry_timer_ = loop_->SetTimer(last_attempt_ + kRetryPause, [this] { Connect(); });
  if (was_connected || options_.keeps_waiting) return;
  for (UnaryCall* call : std::exchange(waiting_, {})) {
    call->Fail(rpc::kUnavailableCode, "can't connect to " + host_ + ": " + reason);
  }
}

bool Channel::BeginStream(rpc::Stream* stream, std::string_view path) {
  return is_connected_ && connection_->Call(stream, path, host_, options_.metadata);
}

void Channel::Begin(UnaryCall* call) {
  if (BeginStream(call, call->path())) {
    call->SendRequest();
  } else {
    waiting_.push_back(call);
  }
}

void Channel::BeginWaiting() {
  for (UnaryCall* call : std::exchange(waiting_, {})) Begin(call);
}

void Channel::Cancel(std::unique_ptr<UnaryCall> call) {
  if (std::erase(waiting_, call.get()) == 0) UnaryCall::Cancel(std::move(call));
}

void Channel::OnReady(uint32_t events) {
  const std::string error = (events & EPOLLERR) != 0 ? rpc::SocketError(socket_) : "";
  if (!error.empty()) {
    Close(error);
    return;
  }
  if ((events & ~static_cast<uint32_t>(EPOLLOUT)) != 0 && !connection_->Receive()) {
    Close("the server has closed the connection");
    return;
  }
  if (!is_connected_ && connection_->has_begun()) {
    is_connected_ = true;
    BeginWaiting();
  }
  FlushSoon();
}

void Channel::FlushSoon() {
  if (!std::exchange(is_to_flush_, true)) loop_->FlushSoon(this);
}

void Channel::Flush() {
  is_to_flush_ = false;
  // With calls that wait for it, a connection takes no more of them.
  const bool is_used_up = is_connected_ && !waiting_.empty() && connection_->streams() == 0;
  if (!connection_->Send() || is_used_up) {
    Close("the server has closed the connection");
    return;
  }
  const uint32_t events = connection_->events();
  if (events == events_) return;
  events_ = events;
  loop_->ChangeEvents(socket_, events_, this);
}

}  // namespace raftkv::bench
