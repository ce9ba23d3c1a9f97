// Declares what an HttpServer needs of the code that decides the answers.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/admission/pace.h"
#include "server/admission/rooms/http_room.h"
#include "server/http/http_answer.h"
#include "server/http/http_request.h"

namespace raftkv::server {

class Admission;

// Produces an answer without blocking. The server destroys the stream when the answer has ended or
// its client has gone. No function may wait.
class HttpStream {
 public:
  // Hands the next piece to the server, which calls `make` to get it. If that takes only
  // microseconds, `is_quick` saves a change of threads. Don't call this again before Next is
  // called, or once the stream is being destroyed. May be called on any thread, and does not block.
  using OnPiece = std::function<void(std::function<HttpAnswer()> make, bool is_quick)>;

  virtual ~HttpStream() = default;

  // Asks for the next piece, after the client has taken the previous one.
  virtual void Next() = 0;
  // Returns what is sent when there was no piece for a while, so that everybody on the way sees
  // that the connection is in use. Not called before the first piece has come.
  virtual std::string Heartbeat() { return ""; }
  // Takes a message of a WebSocket. An answer with the status 101 opens one, and each of its later
  // pieces is a message to the client.
  virtual void Receive(const std::string& /*message*/) {}
};

// Decides what is answered. Called on several threads at once. Only Answer may wait.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;

  // Returns why a request is refused before its body is read, or nothing.
  virtual std::optional<HttpRefusal> Check(const HttpRequest& head) const = 0;

  virtual HttpWait WaitsFor(const HttpRequest& request) const = 0;

  struct Pacing {
    Admission* admission = nullptr;  // null: no limit on a client's rate can apply
    Pace pace = Pace::kUsual;
  };
  virtual Pacing PacingOf(const HttpRequest& /*request*/, HttpWait /*wait*/) const { return {}; }

  // Returns whether the request is a write that must keep its place among those of its connection.
  virtual bool KeepsOrder(const HttpRequest& /*request*/) const { return false; }

  // Returns header lines to add to every answer to the request, even a refusal. Each ends with
  // "\r\n".
  virtual std::string HeadersFor(const HttpRequest& /*head*/) const { return ""; }

  // Returns the error for a request beyond the limit of its kind, or one that has waited too long.
  virtual HttpRefusal TooMany(HttpWait wait) const = 0;

  // Returns the error for a gRPC call at the server's own ports.
  virtual Status RefusalOfCall(std::string_view path) const {
    return {Code::kUnimplemented, "unknown method " + std::string(path)};
  }

  // Returns the body that tells a client why its request was refused.
  virtual std::string RefusalBody(const HttpRequest& head, const HttpRefusal& refusal) const = 0;

  // Returns the answer, or its first piece.
  virtual HttpAnswer Answer(const HttpRequest& request) const = 0;

  // Begins an answer that takes no thread.
  virtual std::unique_ptr<HttpStream> Open(const HttpRequest& request,
                                           HttpStream::OnPiece on_piece) const = 0;
};

}  // namespace raftkv::server
