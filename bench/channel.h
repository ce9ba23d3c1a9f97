// A connection to one server, which is made anew when it has ended.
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

// Works on the loop's thread only.
class Channel final : public rpc::EventLoop::Socket {
 public:
  struct Options {
    Url server;
    rpc::Fields metadata;  // of each call
    // What becomes of calls that wait while no connection can be made: they go on waiting, or fail
    // with each attempt.
    bool keeps_waiting = false;
  };

  // `loop` and `streams` must outlive this object.
  Channel(rpc::EventLoop* loop, rpc::ByteStreams* streams, Options options);
  ~Channel() override;

  // Makes the first connection, and all others when they are due.
  void Connect();
  // Returns whether the server has answered on this connection.
  bool is_connected() const { return is_connected_; }

  // Sends a call, or has it wait for a connection. Never ends it at once.
  void Begin(UnaryCall* call);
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
  std::vector<UnaryCall*> waiting_;  // for a connection
  std::optional<rpc::Connection> connection_;
};

}  // namespace raftkv::bench
