#include "server/http/wire/http1_connection.h"

#include <fmt/core.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "rpc/connect.h"

namespace raftkv::server {
namespace {

// A larger body needs a turn (HttpResources::large_bodies), and while others wait for one it has to
// grow by this much within HttpLimits::patience.
constexpr size_t kSmallBodyBytesMax = 16 << 10;
constexpr size_t kBodyProgressMin = 256 << 10;

std::string_view ReasonPhrase(int status) {
  constexpr std::pair<int, std::string_view> kPhrases[] = {{101, "Switching Protocols"},
                                                           {200, "OK"},
                                                           {201, "Created"},
                                                           {400, "Bad Request"},
                                                           {401, "Unauthorized"},
                                                           {403, "Forbidden"},
                                                           {404, "Not Found"},
                                                           {405, "Method Not Allowed"},
                                                           {409, "Conflict"},
                                                           {413, "Payload Too Large"},
                                                           {429, "Too Many Requests"},
                                                           {500, "Internal Server Error"},
                                                           {503, "Service Unavailable"}};
  const auto* const known =
      std::ranges::find(kPhrases, status, [](auto& each) { return each.first; });
  return known == std::end(kPhrases) ? "Error" : known->second;
}

// Sets whether closing the socket resets the connection, even if the process dies.
void SetResetOnClose(int socket, bool resets) {
  const linger option{.l_onoff = resets ? 1 : 0, .l_linger = 0};
  setsockopt(socket, SOL_SOCKET, SO_LINGER, &option, sizeof(option));
}

}  // namespace

Http1Connection::Http1Connection(HttpResources* resources, HttpClients* clients,
                                 rpc::Accepted accepted, HttpOrigin origin)
    : resources_(resources),
      clients_(clients),
      socket_(accepted.socket),
      bytes_(std::move(accepted.bytes)),
      origin_(std::move(origin)),
      slot_(std::move(accepted.slot)),
      deadline_(&resources->loop, [this] { OnDeadline(); }),
      reader_(resources->limits.body_bytes, origin_) {}

Http1Connection::~Http1Connection() {
  resources_->loop.Remove(socket_, this);
  rpc::CloseAccepted(socket_, slot_.get());
}

void Http1Connection::Start() {
  Enter(State::kIdle, resources_->limits.idle);
  if (!resources_->loop.Watch(socket_, events_, this)) return Abort();
  OnReady(EPOLLIN);  // see ByteStream::SpeaksHttp2
}

void Http1Connection::Enter(State state, HttpLimits::Time time_max) {
  if (state_ == State::kOver) return;
  state_ = state;
  deadline_.SetIn(time_max);
  clients_->SetIdle(this, state != State::kAnswering);
}

void Http1Connection::Abort() {
  state_ = State::kOver;
  deadline_.Clear();
  FlushSoon();
}

void Http1Connection::FlushSoon() {
  if (!std::exchange(is_to_flush_, true)) resources_->loop.FlushSoon(this);
}

// --- Requests ---------------------------------------------------------------------------------

void Http1Connection::OnReady(uint32_t events) {
  resources_->room.FollowBudget();
  FlushSoon();
  if (state_ == State::kOver || sent_ < output_.size()) return;
  if (state_ == State::kQueued || (state_ == State::kAnswering && !current_.listens)) {
    NoticeLeaving(events);
  } else {
    Receive();
  }
}

void Http1Connection::Receive() {
  thread_local std::array<char, 64 << 10> buffer;
  static_assert(buffer.size() >= rpc::ByteStream::kReadBytesMin);
  const std::optional<size_t> size = bytes_->Read(buffer.data(), buffer.size());
  if (!size) return Abort();
  if (state_ == State::kLeaving || *size == 0) return;
  if (websocket_ != nullptr) return ReadMessages({buffer.data(), *size});
  // What follows the request for a stream is never answered, but may be a WebSocket's first message.
  if (state_ == State::kAnswering && input_.size() >= buffer.size()) return;
  input_.append(buffer.data(), *size);
  if (state_ != State::kAnswering) return ReadRequest();
  if (!request_memory_.TryResize(request_memory_.bytes() + 2 * *size)) Abort();
}

// Counts what has come of the request, until it is answered. Returns false if there is no room.
bool Http1Connection::CountRequest() {
  // An idle connection is counted with room for a request of this size, so probes always pass.
  constexpr size_t kIncludedBytes = 2 << 10;
  request_memory_.SetHolder(origin_.holder());
  if (input_.empty()) input_.shrink_to_fit();
  const HttpRequest& request = reader_.request();
  size_t bytes = input_.capacity() + request.target.size();
  for (const auto& header : request.headers)
    bytes += sizeof(header) + header.first.size() + header.second.size();
  // The number of turns limits the bodies that have one.
  if (!current_.body_ticket || !current_.body_ticket->has_turn()) bytes += request.body.capacity();
  return request_memory_.TryResize(bytes <= kIncludedBytes ? 0 : bytes, MemoryBudget::kRenewal);
}

// Goes on with the request as far as what has come allows.
void Http1Connection::ReadRequest() {
  using Read = HttpRequestReader::State;
  while (state_ != State::kOver) {
    input_.erase(0, reader_.Read(input_));
    if (reader_.state() == Read::kRefused) return Refuse(reader_.refusal());
    if (!CountRequest()) return Refuse(resources_->handler->TooMany(HttpWait::kKeys));
    if (reader_.state() == Read::kHead) {
      if (state_ == State::kIdle && (reader_.started() || !input_.empty())) {
        Enter(State::kHead, resources_->limits.head);
      }
      return;
    }
    const bool is_new = !std::exchange(current_.is_checked, true);
    if (is_new) {
      const std::optional<HttpRefusal> refusal = resources_->handler->Check(reader_.request());
      if (refusal) return Refuse(*refusal);
    }
    if (reader_.state() == Read::kWhole) return BeginAnswer();
    if (!MayReadBody() || (!is_new && state_ == State::kBody)) return;
    const HttpLimits& limits = resources_->limits;
    current_.body_deadline = rpc::EventLoop::Clock::now() + limits.body;
    Enter(State::kBody, std::min(limits.body, limits.patience));
    if (reader_.expects_continue() && input_.empty() && reader_.request().body.empty()) {
      output_ += "HTTP/1.1 100 Continue\r\n\r\n";
    }
  }
}

bool Http1Connection::MayReadBody() {
  if (reader_.announced_body_bytes() <= kSmallBodyBytesMax) return true;
  if (current_.body_ticket == nullptr) {
    const auto go_on = [this] {
      if (state_ != State::kQueued) return;
      ReadRequest();
      FlushSoon();
    };
    current_.body_ticket = resources_->room.large_bodies().Ask(go_on, origin_.holder());
  }
  if (!current_.body_ticket->has_turn()) Enter(State::kQueued, resources_->limits.turn);
  return current_.body_ticket->has_turn();
}

// Keeps what the answer depends on.
void Http1Connection::NoteRequest() {
  const HttpRequest& request = reader_.request();
  current_.is_head = request.method == "HEAD";
  current_.is_http_1_0 = request.is_http_1_0;
  current_.closes = !request.keep_alive;
  Enter(State::kAnswering, resources_->limits.answer);
}

void Http1Connection::BeginAnswer() {
  NoteRequest();
  deadline_.Clear();  // the exchange has its own
  if (input_.empty()) input_.shrink_to_fit();
  const size_t body_bytes = reader_.request().body.capacity();
  exchange_ = Exchange::Begin(resources_, reader_.TakeRequest(), this);
  // Other clients need the turns for bodies. So while this one waits for its rate, the budget counts it.
  if (exchange_->is_delayed() && current_.body_ticket &&
      request_memory_.TryResize(request_memory_.bytes() + body_bytes, MemoryBudget::kConnection)) {
    current_.body_ticket.reset();
  }
  if (exchange_->wait() != HttpWait::kEvents || current_.has_head) return;
  current_.listens = current_.closes = true;
  current_.body_ticket.reset();
  // Nothing else would end the quiet stream of a machine that has vanished.
  rpc::NoticeSilence(socket_, std::chrono::ceil<std::chrono::seconds>(resources_->limits.answer));
}

// Answers without reading the rest of the request. What follows on the connection can't be told
// from that rest, so the connection ends.
void Http1Connection::Refuse(const HttpRefusal& refusal) {
  NoteRequest();
  current_.closes = true;
  Send(resources_->Refuse(reader_.request(), refusal));
  reader_.TakeRequest();  // gives the memory of its body back
}

void Http1Connection::ReadMessages(std::string_view bytes) {
  for (const std::string& message : websocket_->Read(bytes)) exchange_->Receive(message);
  // A large message takes a turn, as a large body does. The socket has to be read on, so it can't
  // wait for one.
  if (websocket_->unfinished_bytes() <= kSmallBodyBytesMax) {
    if (std::exchange(message_ticket_, nullptr) != nullptr) deadline_.Clear();
  } else if (message_ticket_ == nullptr) {
    message_ticket_ = resources_->room.large_bodies().Ask([] {});
    deadline_.SetIn(resources_->limits.patience);
    if (message_ticket_->has_turn()) return;
    resources_->room.GiveUpBody();
    Abort();
  }
}

// Handles the events of a socket that is not read now. They are not asked for again.
void Http1Connection::NoticeLeaving(uint32_t events) {
  if ((events & (EPOLLHUP | EPOLLERR)) != 0) return Abort();
  if (state_ != State::kAnswering || (events & (EPOLLIN | EPOLLRDHUP)) == 0) return;
  current_.is_pipelined = true;
  if ((events & EPOLLRDHUP) == 0) return;
  current_.has_stopped_sending = true;
  if (!current_.has_head) deadline_.SetIn(resources_->limits.unwatched);
}

void Http1Connection::OnDeadline() {
  const HttpLimits& limits = resources_->limits;
  FlushSoon();
  if (state_ == State::kBody && rpc::EventLoop::Clock::now() < current_.body_deadline) {
    const size_t size = reader_.request().body.size();
    const bool is_slow = size - std::exchange(current_.body_bytes_seen, size) < kBodyProgressMin;
    if (!is_slow || !current_.body_ticket || !resources_->room.MustCutBody(origin_.holder())) {
      return deadline_.SetIn(limits.patience);
    }
  }
  if (state_ == State::kHead || state_ == State::kBody) {
    Refuse({408, "request_timeout",
            fmt::format("the request took too long to come; send its headers within {} ms and its "
                        "body within {} ms, without pauses",
                        limits.head.count(), limits.body.count())});
  } else if (state_ == State::kQueued) {
    resources_->room.GiveUpBody();
    Refuse(resources_->handler->TooMany(HttpWait::kKeys));
  } else if (state_ != State::kAnswering || exchange_ == nullptr || message_ticket_) {
    Abort();
  } else if (!current_.has_head && output_.empty()) {
    // The client has gone, or has only shut its sending side, as `nc -N` does. To find out, send the
    // letter with which every answer begins. If the client has gone, a reset comes back.
    const std::optional<size_t> sent = bytes_->Write("H");
    sent_ = sent.value_or(0);
    if (!sent) Abort();
  }
}

// --- Answers ----------------------------------------------------------------------------------

void Http1Connection::Send(HttpAnswer piece) {
  FlushSoon();
  current_.has_piece = true;
  current_.end = piece.end;
  current_.body_ticket.reset();
  const bool begins_message = current_.message_rest == 0;
  if (begins_message) current_.message_rest = std::max(piece.message_bytes, piece.body.size());
  const size_t message_bytes = current_.message_rest;
  if (piece.body.size() > current_.message_rest) return Abort();
  current_.message_rest -= piece.body.size();
  const bool ends_message = current_.message_rest == 0;
  if (websocket_ != nullptr) {
    if (piece.body.ends_with('\n')) piece.body.pop_back();
    if (!piece.body.empty()) websocket_->Send(piece.body, ends_message);
    if (piece.end != HttpAnswer::End::kMore) websocket_->Close();
    return;
  }
  if (!std::exchange(current_.has_head, true)) WriteHead(piece);
  if (current_.is_head) {
    current_.end = HttpAnswer::End::kComplete;
  } else if (current_.framing != Framing::kChunks) {
    output_ += piece.body;
  } else {
    // Each message is a chunk of its own: some clients read until a chunk ends with a line.
    output_.reserve(output_.size() + piece.body.size() + 32);
    if (!piece.body.empty()) {
      if (begins_message) output_ += fmt::format("{:x}\r\n", message_bytes);
      output_ += piece.body;
      if (ends_message) output_ += "\r\n";
    }
    if (piece.end == HttpAnswer::End::kComplete) output_ += "0\r\n\r\n";
  }
}

void Http1Connection::WriteHead(const HttpAnswer& piece) {
  const HttpHead& head = *piece.head;
  output_ +=
      fmt::format("HTTP/1.1 {} {}\r\n{}", head.status, ReasonPhrase(head.status), head.fields);
  if (head.status == 101) {
    output_ += "\r\n";
    websocket_ = std::make_unique<WebSocket>(resources_->limits.body_bytes);
    return;
  }
  if (piece.end == HttpAnswer::End::kComplete) {
    output_ += fmt::format("Content-Length: {}\r\n", piece.body.size());
  } else if (current_.is_http_1_0 || head.is_unchunked) {
    current_.framing = Framing::kUntilClose;
    current_.closes = true;
    // An orderly close would say that the answer is complete. Server-sent events have no such end.
    current_.resets = !head.is_unchunked;
    if (current_.resets) SetResetOnClose(socket_, true);
  } else {
    current_.framing = Framing::kChunks;
    output_ += "Transfer-Encoding: chunked\r\n";
  }
  if (current_.closes) {
    output_ += "Connection: close\r\n\r\n";
    return;
  }
  if (current_.is_http_1_0) output_ += "Connection: keep-alive\r\n";
  // Less than it is, so that no client sends its next request while the connection is closed.
  const auto idle = std::chrono::floor<std::chrono::seconds>(resources_->limits.idle * 11 / 12);
  output_ += fmt::format("Keep-Alive: timeout={}\r\n\r\n", idle.count());
}

// Returns whether all output has left.
bool Http1Connection::Write() {
  if (output_.empty()) return true;
  while (sent_ < output_.size()) {
    const std::optional<size_t> size = bytes_->Write(std::string_view(output_).substr(sent_));
    if (!size) Abort();
    if (!size || *size == 0) return false;
    sent_ += *size;
  }
  std::string().swap(output_);  // gives the memory back
  sent_ = 0;
  return true;
}

void Http1Connection::Flush() {
  is_to_flush_ = false;
  if (state_ == State::kOver) return clients_->Remove(this);
  if (websocket_ != nullptr && state_ == State::kAnswering) {
    if (!input_.empty()) ReadMessages(std::exchange(input_, {}));
    if (!websocket_->Flush(&output_)) {
      current_.has_piece = true;
      current_.end = HttpAnswer::End::kComplete;
    }
  }
  if (Write() && std::exchange(current_.has_piece, false)) {
    if (current_.end == HttpAnswer::End::kMore) {
      exchange_->OnTaken();
    } else {
      EndAnswer();
    }
  }
  const uint32_t events = WantedEvents();
  if (events != std::exchange(events_, events)) {
    resources_->loop.ChangeEvents(socket_, events, this);
  }
}

// Behind the answer comes the next request, of which a part may have been read already.
void Http1Connection::EndAnswer() {
  exchange_.reset();
  request_memory_.Resize(0);
  const bool is_broken = current_.end == HttpAnswer::End::kBroken;
  if (is_broken && current_.resets) return Abort();
  if (current_.resets) SetResetOnClose(socket_, false);
  if (current_.closes || is_broken) {
    bytes_->EndWriting();
    std::string().swap(input_);
    return Enter(State::kLeaving, resources_->limits.leave);
  }
  current_ = {};
  reader_ = HttpRequestReader(resources_->limits.body_bytes, origin_);
  Enter(State::kIdle, resources_->limits.idle);
  if (input_.empty()) return;
  ReadRequest();
  FlushSoon();
}

uint32_t Http1Connection::WantedEvents() const {
  if (sent_ < output_.size()) return rpc::ToEpoll(bytes_->EventsToWrite());
  // A reset is reported without being asked for.
  if (state_ == State::kQueued) return 0;
  if (state_ == State::kAnswering && current_.has_stopped_sending) return 0;
  if (state_ == State::kAnswering && current_.is_pipelined) return EPOLLRDHUP;
  return rpc::ToEpoll(bytes_->EventsToRead());
}

}  // namespace raftkv::server
