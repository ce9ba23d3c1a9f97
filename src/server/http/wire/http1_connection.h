// Serves one connection of HTTP/1: collects each request until it is whole, and sends its answer.
// The connection may turn into a WebSocket.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "rpc/byte_stream.h"
#include "server/admission/rooms/memory_hold.h"
#include "server/http/wire/clients.h"
#include "server/http/wire/websocket.h"

namespace raftkv::server {

// Only the loop's thread may use it. It removes itself from `clients` when it is over.
class Http1Connection final : public AnswerSink, public rpc::EventLoop::Socket {
 public:
  Http1Connection(HttpResources* resources, HttpClients* clients, rpc::Accepted accepted,
                  HttpOrigin origin);
  ~Http1Connection() override;

  // Call it once the connection is among `clients`.
  void Start();

  void Send(HttpAnswer piece) override;
  void Abort() override;
  bool is_connection() const override { return true; }
  void OnReady(uint32_t events) override;
  void Flush() override;

 private:
  enum class State {
    kIdle,       // no request has begun
    kHead,       // its head is not complete
    kQueued,     // its large body has to wait
    kBody,       // its body is not complete
    kAnswering,  // the answer is being made or sent
    kLeaving,    // the answer is sent; what the client still sends is thrown away
    kOver,       // to be closed
  };
  enum class Framing { kLength, kChunks, kUntilClose };

  void Enter(State state, HttpLimits::Time time_max);
  void Receive();
  void ReadRequest();
  bool MayReadBody();
  bool CountRequest();
  void BeginAnswer();
  void NoteRequest();
  void Refuse(const HttpRefusal& refusal);
  void ReadMessages(std::string_view bytes);
  void NoticeLeaving(uint32_t events);
  void WriteHead(const HttpAnswer& piece);
  bool Write();
  void EndAnswer();
  void OnDeadline();
  void FlushSoon();
  uint32_t WantedEvents() const;

  HttpResources* const resources_;
  HttpClients* const clients_;
  const int socket_;
  const std::unique_ptr<rpc::ByteStream> bytes_;
  const HttpOrigin origin_;
  const std::shared_ptr<rpc::Slot> slot_;
  MemoryHold request_memory_{resources_->limits.memory, MemoryBudget::kClients};
  State state_ = State::kIdle;
  Deadline deadline_;
  uint32_t events_ = EPOLLIN;
  bool is_to_flush_ = false;

  HttpRequestReader reader_;
  std::string input_;  // read ahead
  std::string output_;
  size_t sent_ = 0;  // of output_

  // Holds what belongs to the current request.
  struct Current {
    bool is_checked = false;
    std::shared_ptr<Turns::Ticket> body_ticket;
    rpc::EventLoop::Clock::time_point body_deadline;
    size_t body_bytes_seen = 0;  // at the last look at its progress
    bool is_head = false;
    bool is_http_1_0 = false;
    bool closes = false;   // the connection, behind the answer
    bool listens = false;  // it is a stream, which ends when the client stops sending
    bool is_pipelined = false;
    bool has_stopped_sending = false;
    Framing framing = Framing::kLength;
    bool has_head = false;
    bool has_piece = false;   // output_ holds one
    size_t message_rest = 0;  // what is still to come of HttpAnswer::message_bytes
    HttpAnswer::End end = HttpAnswer::End::kMore;
    bool resets = false;  // on closing, because the answer is not complete
  } current_;
  std::unique_ptr<WebSocket> websocket_;
  std::shared_ptr<Turns::Ticket> message_ticket_;  // while a large message of it arrives
  std::shared_ptr<Exchange> exchange_;
};

}  // namespace raftkv::server
