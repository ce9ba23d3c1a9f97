// Carries HTTP requests and answers between many connections and a few threads.
//
// One thread waits for all connections at once: it collects each request until it is whole, and
// sends its answer. The threads that make the answers never wait for a client, so slow and idle
// clients can't use them up.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/mailbox.h"
#include "common/worker_pool.h"
#include "rpc/byte_stream.h"
#include "server/http/http_answer.h"
#include "server/http/http_request.h"
#include "server/net/descriptors.h"

namespace raftkv::server {

// Says what an answer may have to wait for. Each kind has its own limit of concurrent requests, so
// that no kind holds up the others.
//
// Answers that wait for leases or events are streams. Leases have a limit of their own, so that
// many watches can't keep clients from renewing their leases.
//
// kPages is the server's own kind, for an answer that has turned out to come in pieces.
enum class HttpWait { kNothing, kOwnState, kQuorum, kKeys, kPages, kLeases, kEvents };

// Produces an answer in pieces. The first piece begins with the status line and headers. The server
// destroys the stream when it has ended or its client has gone.
class HttpStream {
 public:
  struct Piece {
    std::string bytes;
    bool is_last = false;  // the connection closes after it
  };
  // Hands the next piece to the server, which calls `make` on one of its threads to get it. Don't
  // call this again before Next is called, or once the stream is being destroyed. May be called on
  // any thread, and does not block.
  using OnPiece = std::function<void(std::function<Piece()> make)>;

  virtual ~HttpStream() = default;

  // Asks for the next piece, after the client has taken the previous one. Must not wait.
  virtual void Next() = 0;
  // Returns what is sent when there was no piece for a while, so that everybody on the way sees
  // that the connection is in use. Not called before the first piece has come. Must not wait.
  virtual std::string Heartbeat() = 0;
};

// Decides what is answered. Called on several threads at once.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;

  virtual HttpWait WaitsFor(const HttpRequest& head) const = 0;

  // Returns why a request is refused before its body is read, or nothing. Must not wait.
  virtual std::optional<HttpRefusal> Check(const HttpRequest& head) const = 0;

  // Returns header lines to add to every answer to the request, even a refusal. Each ends with
  // "\r\n". Must not wait.
  virtual std::string HeadersFor(const HttpRequest& /*head*/) const { return ""; }

  // Returns the error for a request beyond the limit of its kind. Must not wait.
  virtual HttpRefusal TooMany(HttpWait wait) const = 0;

  // Returns the body that tells a client why its request was refused. Must not wait.
  virtual std::string RefusalBody(const HttpRequest& head, const HttpRefusal& refusal) const;

  // Returns the answer, or its first piece. It tells the client whether the connection closes after
  // it. May wait.
  virtual HttpAnswer Answer(const HttpRequest& request, bool close) const = 0;

  // Begins an answer that is a stream. Must not wait.
  virtual std::unique_ptr<HttpStream> Open(const HttpRequest& request,
                                           HttpStream::OnPiece on_piece) const = 0;
};

// Returns the whole answer for a refused request. It says that the connection closes after it.
std::string FormatRefusal(int http_status, const std::string& body, bool head_only);

// Limits how long a client may take. Tests use shorter times.
struct HttpTimes {
  std::chrono::milliseconds idle{60'000};    // between two requests
  std::chrono::milliseconds head{10'000};    // for the request line and headers as a whole
  std::chrono::milliseconds body{30'000};    // for the body as a whole
  std::chrono::milliseconds answer{60'000};  // to take the answer, or each of its pieces
  // How long the server keeps reading from a connection before closing it. Closing it with unread
  // bytes would reset it, and the client might lose the answer.
  std::chrono::milliseconds leave{5'000};
  // How long a client may take for a body or an answer while the limit of requests is reached.
  // After that, it may be disconnected to make room for another request.
  std::chrono::milliseconds patience{2'000};
  std::chrono::milliseconds heartbeat{15'000};  // between heartbeats of an idle stream
  // How long an answer may be in the making before the server watches whether its client leaves.
  std::chrono::milliseconds unwatched{100};
};

class HttpServer {
 public:
  // Describes a connected or listening socket.
  struct Socket {
    int descriptor;
    bool is_tls;  // its clients begin with a TLS handshake
    bool is_client_port = false;
  };

  // Accepts connections from the listening sockets, and takes ownership of them. Refuses a body of
  // more than `body_max` bytes. `handler` must outlive this. At `connections_max` connections, a
  // new one replaces the one that has waited longest for its client.
  HttpServer(std::vector<Socket> listeners, size_t body_max, const HttpHandler* handler,
             const rpc::ByteStreams& streams = rpc::ByteStreams(nullptr),
             const HttpTimes& times = {}, size_t connections_max = kHttpConnectionsMax);
  ~HttpServer();  // Stops at once.

  // Serves a connection that was accepted elsewhere, and takes ownership of its socket.
  // Thread-safe.
  void Take(Socket socket);

  // Takes no more requests, finishes those that have arrived completely, and cuts off what is not
  // finished by `deadline`. Streams have to end by themselves. Waits for the handler's calls to
  // return. Idempotent.
  void Stop(std::chrono::system_clock::time_point deadline);

 private:
  using Clock = std::chrono::steady_clock;
  struct Connection;
  struct Answer {
    int socket;
    uint64_t connection;  // an id, because the socket's number may have been reused
    HttpAnswer piece;
    bool ends_stream = false;
  };

  void Run();
  void Wait();
  void TakeAnswers();
  void Accept(Socket listener);
  void Add(Socket socket);
  bool CloseLongestWaiting();
  void Receive(Connection* connection);
  void ReadRequest(Connection* connection);
  bool Admit(Connection* connection);
  bool HasPlace(HttpWait wait);
  static HttpRequest TakeRequest(Connection* connection);
  void StartAnswer(Connection* connection);
  void MakePiece(Connection* connection, WorkerPool* threads, std::function<HttpAnswer()> make);
  void BeginLongAnswer(Connection* connection);
  static void NoticeLeaving(Connection* connection, int events);
  void StartStream(Connection* connection);
  void Refuse(Connection* connection, const HttpRefusal& refusal);
  void Send(Connection* connection);
  void CloseFinished();
  void CloseForStop();

  const size_t body_max_;
  const size_t connections_max_;
  const HttpHandler* const handler_;
  const HttpTimes times_;
  std::vector<Socket> listeners_;
  const int wake_;  // an eventfd: there are answers or sockets, or it is time to stop
  Mailbox<Answer> answers_;
  Mailbox<Socket> taken_;
  std::atomic<bool> stopping_ = false;
  std::atomic<Clock::time_point> stop_deadline_;
  // State that belongs to the thread that waits for the connections.
  rpc::ByteStreams streams_;
  std::map<int, Connection> connections_;  // by socket
  uint64_t next_connection_ = 0;
  Clock::time_point accept_again_;  // when to accept again after descriptors ran out

  WorkerPool threads_;
  WorkerPool page_threads_;  // make all pieces of long answers but the first
  std::thread thread_;
};

}  // namespace raftkv::server
