// Keeps a connection to one server, and reconnects when the connection has ended.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bench/unary_call.h"
#include "common/url.h"
#include "rpc/byte_stream.h"
#include "rpc/connect.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"

namespace raftkv::bench {

// Use this class only on the loop's thread.
class Channel final : public rpc::EventLoop::Socket {
 public:
  struct Options {
    Url server;
    rpc::Fields metadata;  // sent with each call
    // Whether calls go on waiting while no connection can be made. If false, they fail with each
    // failed attempt.
    bool keeps_waiting = false;
  };

  // Creates a channel without connecting. `loop` and `streams` must outlive this object.
  Channel(rpc::EventLoop* loop, rpc::ByteStreams* streams, Options options);
  ~Channel() override;

  // Makes the first connection. Later ones are made automatically when they are due.
  void Connect();
  // Returns whether the server has answered on this connection.
  bool is_connected() const { return is_connected_; }

  // Sends a call, or queues it until there is a connection. Never ends the call before returning.
  void Begin(UnaryCall* call);
  // Begins a streaming call. Returns false if no connection takes it now.
  bool BeginStream(rpc::Stream* stream, std::string_view path);
  // Ends a call that was begun, without telling its caller.
  void Cancel(std::unique_ptr<UnaryCall> call);

  void OnReady(uint32_t events) override;
  void Flush() override;

 private:
  // Returns why no connection could be begun, or "".
  std::string TryConnect();
  void FlushSoon();
  void BeginWaiting();
  // Closes the connection, which ends its calls, and plans the next one.
  void Close(const std::string& reason);

  rpc::EventLoop* const loop_;
  rpc::ByteStreams* const streams_;
  const Options options_;
  const std::string host_;  // with the port, as in the URL
  std::vector<rpc::Address> addresses_;
  size_t attempts_ = 0;
  std::chrono::steady_clock::time_point last_attempt_;
  rpc::EventLoop::Timer retry_timer_;

  int socket_ = -1;
  uint32_t events_ = 0;
  bool is_to_flush_ = false;
  bool is_connected_ = false;
  std::vector<UnaryCall*> waiting_;  // calls that wait for a connection
  std::optional<rpc::Connection> connection_;
};

}  // namespace raftkv::bench
