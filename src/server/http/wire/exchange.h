// Answers one request that has come whole, whatever its protocol: waits for its turn, has the answer
// made, and passes on its pieces as fast as the client takes them.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/http/http_handler.h"
#include "server/http/wire/deadline.h"
#include "server/http/wire/resources.h"

namespace raftkv::server {

class CallPacer;

// Takes the pieces of an answer to the client. Its functions must not call or destroy the exchange
// before they return.
class AnswerSink {
 public:
  virtual ~AnswerSink() = default;
  // Sends a piece. Then calls Exchange::OnTaken, or destroys the exchange after its last piece.
  virtual void Send(HttpAnswer piece) = 0;
  // Breaks the answer off, and destroys the exchange soon.
  virtual void Abort() = 0;
  // Returns whether the request takes up a whole connection, as with HTTP/1.
  virtual bool is_connection() const { return false; }
};

// Only the loop's thread may use it. Destroying it tells the handler that the client has gone.
class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  // Begins to answer a request that HttpHandler::Check has passed.
  static std::shared_ptr<Exchange> Begin(HttpResources* resources, HttpRequest request,
                                         AnswerSink* sink);
  Exchange(HttpResources* resources, HttpRequest request, AnswerSink* sink);
  ~Exchange();

  HttpWait wait() const { return wait_; }
  // Returns whether the request waits for its client's rate limit.
  bool is_delayed() const;
  void OnTaken();
  // Passes on a message of a WebSocket.
  void Receive(const std::string& message);

 private:
  // Says what the deadline is for.
  enum class Awaits { kTurn, kPiece, kClient };

  // Counts the answer that waits for the client, or that is being made on the reserve.
  void SetUnsent(size_t bytes);
  void AwaitRate();
  void Refuse(const HttpRefusal& refusal);
  void Enter();
  void AskForMore();
  void AwaitTurn(HttpWait wait);
  void OnTurn();
  void Open();
  void Deliver(HttpAnswer piece);
  void Send(HttpAnswer piece);
  void AwaitPiece();
  void OnDeadline();

  HttpResources* const resources_;
  AnswerSink* const sink_;
  const std::shared_ptr<std::atomic<bool>> client_left_;
  std::shared_ptr<HttpRequest> request_;  // until the answer is being made
  const HttpWait wait_;
  const Holder holder_;
  std::unique_ptr<CallPacer> pacer_;  // null: no rate limit applies
  bool delays_connection_ = false;
  bool is_admitted_ = false;
  std::string extra_fields_;
  std::shared_ptr<Turns::Ticket> ticket_;
  std::unique_ptr<HttpStream> stream_;
  std::function<HttpAnswer()> make_;  // the next piece, on a thread that may wait

  Deadline deadline_;
  Awaits awaits_ = Awaits::kTurn;
  rpc::EventLoop::Clock::time_point sent_at_;
  size_t unsent_bytes_ = 0;
  bool uses_reserve_ = false;  // `unsent_bytes_` count against the reserve
  bool has_head_ = false;
  bool sends_heartbeat_ = false;
  std::optional<HttpAnswer> behind_heartbeat_;
};

}  // namespace raftkv::server
