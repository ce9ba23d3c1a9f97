#include "server/http/http_server.h"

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
#include <limits>
#include <memory>
#include <utility>

#include "rpc/connect.h"
#include "server/http/http_json.h"

namespace raftkv::server {
namespace {

// Requests at a time, by what they wait for. The rest of the threads is for those that don't wait.
constexpr size_t kThreads = 32;
constexpr int kKeyRequestsMax = 24;
constexpr int kQuorumRequestsMax = 4;
constexpr int kOwnStateRequestsMax = 2;
// Long answers take turns on threads of their own, and hold one piece each.
constexpr size_t kPageThreads = 4;
constexpr int kLongAnswersMax = 24;
// They take no threads, but leave room for other connections.
constexpr int kStreamsMax = 128;
constexpr int kLeaseRequestsMax = 64;

int LimitOf(HttpWait wait) {
  if (wait == HttpWait::kKeys) return kKeyRequestsMax;
  if (wait == HttpWait::kPages) return kLongAnswersMax;
  if (wait == HttpWait::kQuorum) return kQuorumRequestsMax;
  if (wait == HttpWait::kOwnState) return kOwnStateRequestsMax;
  if (wait == HttpWait::kLeases) return kLeaseRequestsMax;
  if (wait == HttpWait::kEvents) return kStreamsMax;
  return std::numeric_limits<int>::max();
}

bool IsStream(HttpWait wait) { return wait == HttpWait::kLeases || wait == HttpWait::kEvents; }

}  // namespace

std::string HttpHandler::RefusalBody(const HttpRequest&, const HttpRefusal& refusal) const {
  return ErrorJson(refusal) + "\n";
}

std::string FormatRefusal(int http_status, const std::string& body, bool head_only) {
  return "HTTP/1.1 " + std::to_string(http_status) +
         " Refused\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + (head_only ? "" : body);
}

namespace {

// Inserts the header lines after the answer's first line, and clears them, because only the first
// piece of an answer contains headers.
void AddHeaders(std::string* answer, std::string* lines) {
  if (lines->empty()) return;
  answer->insert(answer->find("\r\n") + 2, *lines);
  lines->clear();
}

// Sets whether closing the socket resets the connection, even if the process dies.
void SetResetOnClose(int socket, bool resets) {
  const linger option{.l_onoff = resets ? 1 : 0, .l_linger = 0};
  setsockopt(socket, SOL_SOCKET, SO_LINGER, &option, sizeof(option));
}

}  // namespace

struct HttpServer::Connection {
  enum class State {
    kReading,    // a request, or nothing yet
    kAnswering,  // one of the threads has the request
    kSending,    // the answer, or a piece of it
    kListening,  // the next piece of a stream has to come, or its first
    kLeaving,    // the answer is sent; what the client still sends is thrown away
    kFinished,   // to be closed
  };

  Connection(int own_socket, std::unique_ptr<rpc::ByteStream> own_bytes, uint64_t own_id,
             size_t body_max)
      : socket(own_socket), bytes(std::move(own_bytes)), id(own_id), reader(body_max) {}

  // Does the client wait for us, and not we for it?
  bool waits() const { return state == State::kAnswering || state == State::kListening; }

  void Enter(State next, std::chrono::milliseconds time_max) {
    state = next;
    since = Clock::now();
    deadline = since + time_max;
  }

  const int socket;
  const std::unique_ptr<rpc::ByteStream> bytes;  // reads and writes the socket
  const uint64_t id;
  bool at_client_port = false;
  State state = State::kReading;
  Clock::time_point since;     // it is in this state
  Clock::time_point deadline;  // then it is closed
  HttpRequestReader reader;
  std::string input;  // read ahead
  std::string output;
  size_t sent = 0;           // of the output
  bool has_started = false;  // the request has
  bool admitted = false;     // the request counts for the limit of `wait`
  HttpWait wait = HttpWait::kNothing;
  std::string headers;                     // still to be added to the answer
  bool close = false;                      // behind the answer
  std::unique_ptr<HttpStream> stream;      // until its last piece has come
  bool has_piece = false;                  // the output holds one of the stream's
  bool has_head = false;                   // the stream's first piece has come
  std::function<HttpAnswer()> next_piece;  // of a long answer
  bool resets = false;                     // on closing, because the answer is not complete
  bool is_broken = false;                  // the answer will never be complete
  bool may_probe = false;                  // nothing of the answer is sent yet; see NoticeLeaving
  const std::shared_ptr<std::atomic<bool>> client_left = std::make_shared<std::atomic<bool>>(false);
};

HttpServer::HttpServer(std::vector<Socket> listeners, size_t body_max, const HttpHandler* handler,
                       const rpc::ByteStreams& streams, const HttpTimes& times,
                       size_t connections_max)
    : body_max_(body_max),
      connections_max_(connections_max),
      handler_(handler),
      times_(times),
      listeners_(std::move(listeners)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      answers_(0),
      taken_(0),
      streams_(streams),
      threads_(kThreads, "http"),
      page_threads_(kPageThreads, "http-pages"),
      thread_([this] { Run(); }) {}

HttpServer::~HttpServer() { Stop(std::chrono::system_clock::now()); }

void HttpServer::Stop(std::chrono::system_clock::time_point deadline) {
  if (!thread_.joinable()) return;
  stop_deadline_ = Clock::now() + (deadline - std::chrono::system_clock::now());
  stopping_ = true;
  eventfd_write(wake_, 1);
  thread_.join();
  for (const auto& [socket, connection] : connections_) {
    *connection.client_left = true;
    close(socket);
  }
  connections_.clear();
  taken_.Close();
  std::vector<Socket> sockets;
  taken_.Take(&sockets);
  for (const Socket& socket : sockets) close(socket.descriptor);
  threads_.Stop();
  page_threads_.Stop();
  close(wake_);
}

void HttpServer::Take(Socket socket) {
  if (taken_.Push(socket)) {
    eventfd_write(wake_, 1);
  } else {
    close(socket.descriptor);
  }
}

void HttpServer::Run() {
  pthread_setname_np(pthread_self(), "http-sockets");
  for (;;) {
    if (stopping_) CloseForStop();
    CloseFinished();
    if (stopping_ && (connections_.empty() || Clock::now() >= stop_deadline_.load())) return;
    Wait();
  }
}

// Waits until there is something to do, and does it.
void HttpServer::Wait() {
  using State = Connection::State;
  const Clock::time_point now = Clock::now();
  Clock::time_point next = stopping_ ? stop_deadline_.load() : now + times_.idle;
  std::vector<pollfd> polled{{wake_, POLLIN, 0}};
  for (const auto& [socket, connection] : connections_) {
    if (connection.state == State::kAnswering) {
      if (now < connection.deadline) {
        next = std::min(next, connection.deadline);
      } else if (!*connection.client_left) {
        // A reset is reported without being asked for.
        polled.push_back({socket, POLLRDHUP, 0});
        if (!connection.may_probe) polled.back().events = 0;
      }
      continue;
    }
    const rpc::ByteStream& bytes = *connection.bytes;
    polled.push_back(
        {socket, connection.state == State::kSending ? bytes.EventsToWrite() : bytes.EventsToRead(),
         0});
    next = std::min(next, connection.deadline);
  }
  const size_t first_listener = polled.size();
  if (now >= accept_again_) {
    for (const Socket& listener : listeners_) polled.push_back({listener.descriptor, POLLIN, 0});
  } else {
    next = std::min(next, accept_again_);
  }
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(next - now).count();
  if (poll(polled.data(), polled.size(), static_cast<int>(std::max<int64_t>(wait, 0))) <= 0) return;

  if (polled[0].revents != 0) TakeAnswers();
  for (size_t i = 1; i < first_listener; ++i) {
    if (polled[i].revents == 0) continue;
    const auto it = connections_.find(polled[i].fd);
    if (it == connections_.end()) continue;  // closed just now, to make room for a new one
    Connection* connection = &it->second;
    if (connection->state == State::kSending) {
      Send(connection);
    } else if (connection->state == State::kAnswering) {
      NoticeLeaving(connection, polled[i].revents);
    } else {
      Receive(connection);
    }
  }
  for (size_t i = first_listener; i < polled.size(); ++i) {
    if (polled[i].revents != 0) Accept(listeners_[i - first_listener]);
  }
}

void HttpServer::TakeAnswers() {
  eventfd_t ignored;
  eventfd_read(wake_, &ignored);
  std::vector<Socket> sockets;
  taken_.Take(&sockets);
  for (const Socket& socket : sockets) Add(socket);
  std::vector<Answer> answers;
  answers_.Take(&answers);
  for (Answer& answer : answers) {
    const auto it = connections_.find(answer.socket);
    // A stream's client may have gone.
    if (it == connections_.end() || it->second.id != answer.connection) continue;
    Connection* connection = &it->second;
    if (*connection->client_left) connection->state = Connection::State::kFinished;
    if (connection->state == Connection::State::kFinished) continue;
    AddHeaders(&answer.piece.bytes, &connection->headers);
    if (connection->output.empty()) {
      connection->output = std::move(answer.piece.bytes);
    } else {
      connection->output += answer.piece.bytes;  // behind a heartbeat
    }
    connection->has_piece = true;
    connection->has_head = true;
    connection->may_probe = false;
    if (answer.ends_stream) connection->stream.reset();
    connection->next_piece = std::move(answer.piece.next);
    if (connection->next_piece && !connection->resets) BeginLongAnswer(connection);
    if (answer.piece.end == HttpAnswer::End::kClose) connection->close = true;
    connection->is_broken = answer.piece.end == HttpAnswer::End::kReset;
    connection->Enter(Connection::State::kSending, times_.answer);
    Send(connection);
  }
}

void HttpServer::Accept(Socket listener) {
  const int socket = accept4(listener.descriptor, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (socket < 0) {
    const bool none_left =
        errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    // What frees a descriptor may be somebody else: without a pause this would try all the time.
    if (none_left && !CloseLongestWaiting()) {
      accept_again_ = Clock::now() + std::chrono::milliseconds(100);
    }
    return;
  }
  Add({socket, listener.is_tls});
}

void HttpServer::Add(Socket socket) {
  std::unique_ptr<rpc::ByteStream> bytes;
  if (!stopping_ && (connections_.size() < connections_max_ || CloseLongestWaiting())) {
    bytes = streams_.Make(socket.descriptor, socket.is_tls);
  }
  if (bytes == nullptr) {
    close(socket.descriptor);
    return;
  }
  const int yes = 1;
  setsockopt(socket.descriptor, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
  const bool is_open = bytes->is_open();
  const auto [it, is_new] = connections_.emplace(
      std::piecewise_construct, std::forward_as_tuple(socket.descriptor),
      std::forward_as_tuple(socket.descriptor, std::move(bytes), next_connection_++, body_max_));
  it->second.at_client_port = socket.is_client_port;
  it->second.Enter(Connection::State::kReading, is_open ? times_.idle : times_.head);
}

// Closes a connection to make room for another. Returns false if all of them wait for this node
// and not for their clients. Connections without a complete TLS handshake go first, because their
// clients have not proved who they are.
bool HttpServer::CloseLongestWaiting() {
  const auto rank = [](const Connection& connection) {
    return std::pair(connection.bytes->is_open(), connection.since);
  };
  auto longest = connections_.end();
  for (auto it = connections_.begin(); it != connections_.end(); ++it) {
    if (it->second.waits()) continue;
    if (longest == connections_.end() || rank(it->second) < rank(longest->second)) longest = it;
  }
  if (longest == connections_.end()) return false;
  close(longest->first);
  connections_.erase(longest);
  return true;
}

void HttpServer::Receive(Connection* connection) {
  std::array<char, 64 << 10> buffer;
  static_assert(buffer.size() >= rpc::ByteStream::kReadBytesMin);
  const bool was_open = connection->bytes->is_open();
  const std::optional<size_t> size = connection->bytes->Read(buffer.data(), buffer.size());
  if (!size) {
    connection->state = Connection::State::kFinished;
    return;
  }
  if (!was_open && connection->bytes->is_open()) {
    connection->Enter(Connection::State::kReading, times_.idle);
  }
  if (*size > 0 && connection->state == Connection::State::kReading) {
    connection->input.append(buffer.data(), *size);
    ReadRequest(connection);
  }
}

// Goes on with the request as far as what has come allows.
void HttpServer::ReadRequest(Connection* connection) {
  HttpRequestReader& reader = connection->reader;
  for (;;) {
    connection->input.erase(0, reader.Read(connection->input));
    if (reader.state() == HttpRequestReader::State::kRefused) {
      return Refuse(connection, reader.refusal());
    }
    if (reader.state() == HttpRequestReader::State::kHead) {
      if (!connection->has_started && (reader.started() || !connection->input.empty())) {
        connection->has_started = true;
        connection->Enter(Connection::State::kReading, times_.head);
      }
      return;
    }
    const bool is_new = !connection->admitted;
    if (is_new && !Admit(connection)) return;
    if (reader.state() == HttpRequestReader::State::kWhole) return StartAnswer(connection);
    if (!is_new) return;  // more of the body has to come
    connection->has_started = true;
    connection->Enter(Connection::State::kReading, times_.body);
    if (reader.expects_continue() && connection->input.empty()) {
      constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
      // It fits, unless the client does not take its answers.
      if (connection->bytes->Write(kContinue) != kContinue.size()) {
        connection->state = Connection::State::kFinished;
        return;
      }
    }
  }
}

// Adds to a whole request what only the connection knows of its client.
HttpRequest HttpServer::TakeRequest(Connection* connection) {
  HttpRequest request = connection->reader.TakeRequest();
  request.certificate_name = connection->bytes->PeerName();
  request.address = rpc::AddressOf(connection->socket);
  request.at_client_port = connection->at_client_port;
  return request;
}

// Decides about a request whose head has come; false when it was refused.
bool HttpServer::Admit(Connection* connection) {
  const HttpRequest& head = connection->reader.request();
  connection->headers = handler_->HeadersFor(head);
  if (const std::optional<HttpRefusal> refusal = handler_->Check(head)) {
    Refuse(connection, *refusal);
    return false;
  }
  // A body takes time and memory, whatever it is for.
  const bool has_body = connection->reader.state() == HttpRequestReader::State::kBody;
  connection->wait = has_body ? HttpWait::kKeys : handler_->WaitsFor(head);
  if (!HasPlace(connection->wait)) {
    Refuse(connection, handler_->TooMany(connection->wait));
    return false;
  }
  connection->admitted = true;
  return true;
}

// May one more request wait for this? If there are too many, the one that has waited longest for
// its client is ended.
bool HttpServer::HasPlace(HttpWait wait) {
  int count = 0;
  Connection* slowest = nullptr;
  for (auto& [socket, other] : connections_) {
    if (!other.admitted || other.wait != wait) continue;
    ++count;
    if (other.waits()) continue;
    if (slowest == nullptr || other.since < slowest->since) slowest = &other;
  }
  if (count < LimitOf(wait)) return true;
  if (slowest == nullptr || Clock::now() - slowest->since < times_.patience) return false;
  slowest->state = Connection::State::kFinished;
  slowest->admitted = false;
  return true;
}

void HttpServer::StartAnswer(Connection* connection) {
  const HttpRequest& whole = connection->reader.request();
  if (const HttpWait wait = handler_->WaitsFor(whole); wait != connection->wait && IsStream(wait)) {
    // Until now it counted as one with a body, even if that has turned out to be empty.
    connection->admitted = false;
    connection->wait = wait;
    if (!HasPlace(connection->wait)) return Refuse(connection, handler_->TooMany(connection->wait));
    connection->admitted = true;
  }
  if (IsStream(connection->wait)) return StartStream(connection);
  connection->close = !connection->reader.request().keep_alive;
  connection->may_probe = true;
  // std::function wants what it holds to be copyable.
  auto request = std::make_shared<HttpRequest>(TakeRequest(connection));
  request->client_left = connection->client_left;
  request->connection = ~connection->id;  // gRPC's connections count up from 1
  MakePiece(connection, &threads_, [this, request, close = connection->close] {
    return handler_->Answer(*request, close);
  });
}

void HttpServer::MakePiece(Connection* connection, WorkerPool* threads,
                           std::function<HttpAnswer()> make) {
  connection->Enter(Connection::State::kAnswering, times_.unwatched);
  // Holds `client_left`, which `make` may use after the connection is gone.
  threads->Post([this, socket = connection->socket, id = connection->id,
                 client_left = connection->client_left, make = std::move(make)] {
    answers_.Push({socket, id, make()});
    eventfd_write(wake_, 1);
  });
}

void HttpServer::BeginLongAnswer(Connection* connection) {
  // To a client of HTTP/1.0, an orderly close would say that the answer is complete.
  connection->resets = true;
  SetResetOnClose(connection->socket, true);
  // Give the place to a short request, if there is another one.
  if (HasPlace(HttpWait::kPages)) connection->wait = HttpWait::kPages;
}

// Handles the poll events of a connection whose answer is being made. It stays until that has ended,
// because it still takes a thread.
void HttpServer::NoticeLeaving(Connection* connection, int events) {
  if ((events & (POLLHUP | POLLERR)) != 0) {
    *connection->client_left = true;
  } else if ((events & POLLRDHUP) != 0 && std::exchange(connection->may_probe, false)) {
    // The client has gone, or has only shut its sending side, as `nc -N` does. To find out, send the
    // letter with which every answer begins. If the client has gone, a reset comes back.
    const std::optional<size_t> sent = connection->bytes->Write("H");
    connection->sent = sent.value_or(0);
    if (!sent) *connection->client_left = true;
  }
}

void HttpServer::StartStream(Connection* connection) {
  connection->close = true;
  connection->input = std::string();  // nothing that follows is answered
  // An earlier answer on this connection has set them.
  connection->has_head = false;
  connection->has_piece = false;
  // The first piece may take long too, such as that of a lock: its client may leave before.
  connection->Enter(Connection::State::kListening, times_.heartbeat);
  // Heartbeats to a machine that has vanished would be repeated for a quarter of an hour.
  const auto patience = static_cast<unsigned>(times_.answer.count());
  setsockopt(connection->socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &patience, sizeof(patience));
  connection->stream = handler_->Open(
      TakeRequest(connection), [this, socket = connection->socket, id = connection->id](auto make) {
        threads_.Post([this, socket, id, make = std::move(make)] {
          HttpStream::Piece piece = make();
          answers_.Push({socket, id, {std::move(piece.bytes)}, piece.is_last});
          eventfd_write(wake_, 1);
        });
      });
}

// Answers without reading the rest of the request. What follows on the connection can't be told
// from that rest, so the connection ends.
void HttpServer::Refuse(Connection* connection, const HttpRefusal& refusal) {
  const HttpRequest& head = connection->reader.request();
  connection->output = FormatRefusal(refusal.status, handler_->RefusalBody(head, refusal),
                                     /*head_only=*/head.method == "HEAD");
  AddHeaders(&connection->output, &connection->headers);
  connection->reader = HttpRequestReader(body_max_);  // gives the memory of its body back
  connection->close = true;
  connection->Enter(Connection::State::kSending, times_.answer);
  Send(connection);
}

// Sends what the client takes now of its answer. Behind the answer comes the next request, of which
// a part may have been read already.
void HttpServer::Send(Connection* connection) {
  std::string& output = connection->output;
  while (connection->sent < output.size()) {
    const std::optional<size_t> size =
        connection->bytes->Write(std::string_view(output).substr(connection->sent));
    if (!size) connection->state = Connection::State::kFinished;
    if (!size || *size == 0) return;
    connection->sent += *size;
  }
  output = std::string();  // gives the memory back
  connection->sent = 0;
  if (connection->stream != nullptr) {
    connection->Enter(Connection::State::kListening, times_.heartbeat);
    if (std::exchange(connection->has_piece, false)) connection->stream->Next();
    return;
  }
  if (connection->next_piece) {
    return MakePiece(connection, &page_threads_, std::exchange(connection->next_piece, nullptr));
  }
  connection->admitted = false;
  if (connection->is_broken) {
    connection->state = Connection::State::kFinished;
    return;
  }
  if (std::exchange(connection->resets, false)) SetResetOnClose(connection->socket, false);
  if (connection->close) {
    connection->bytes->EndWriting();
    connection->input = std::string();
    connection->Enter(Connection::State::kLeaving, times_.leave);
    return;
  }
  connection->reader = HttpRequestReader(body_max_);
  connection->has_started = false;
  connection->Enter(Connection::State::kReading, times_.idle);
  ReadRequest(connection);
}

// Closes what is finished, and what has taken too long.
void HttpServer::CloseFinished() {
  const Clock::time_point now = Clock::now();
  for (auto& [socket, connection] : connections_) {
    if (connection.state == Connection::State::kAnswering || now < connection.deadline) continue;
    if (connection.state == Connection::State::kListening) {
      if (connection.has_head) connection.output = connection.stream->Heartbeat();
      connection.Enter(Connection::State::kSending, times_.answer);
      Send(&connection);
    } else if (connection.state == Connection::State::kReading && connection.has_started) {
      Refuse(&connection, {408, "request_timeout",
                           "the request took too long to come; send its headers within " +
                               std::to_string(times_.head.count()) + " ms and its body within " +
                               std::to_string(times_.body.count()) + " ms"});
    } else {
      connection.state = Connection::State::kFinished;
    }
  }
  std::erase_if(connections_, [](const auto& it) {
    if (it.second.state != Connection::State::kFinished) return false;
    close(it.first);
    return true;
  });
}

// Ends all but the requests that came whole.
void HttpServer::CloseForStop() {
  for (const Socket& listener : listeners_) close(listener.descriptor);
  listeners_.clear();
  for (auto& [socket, connection] : connections_) {
    if (connection.state == Connection::State::kReading ||
        connection.state == Connection::State::kLeaving) {
      connection.state = Connection::State::kFinished;
    }
  }
}

}  // namespace raftkv::server
