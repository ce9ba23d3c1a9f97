// Serves the table of methods (api/methods.h) to clients that speak gRPC.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "rpc/event_loop.h"
#include "rpc/server.h"
#include "server/api/methods.h"
#include "server/auth/recent_logins.h"

namespace raftkv::server {

class MethodServer {
 public:
  // Serves `methods` on `loop`. Messages from clients may have up to `message_bytes_max` bytes.
  // A backup, or the answer of a scan, ends if its client takes nothing of it for `stall_max`.
  // `methods` and `loop` must outlive this object.
  MethodServer(const Methods& methods, rpc::EventLoop* loop, const rpc::ByteStreams& streams,
               size_t message_bytes_max,
               std::chrono::milliseconds stall_max = std::chrono::seconds(30));

  // Forward to the functions of the same name in rpc::Server.
  void Take(int socket, bool is_tls) { server_.Take(socket, is_tls); }
  void Shutdown(std::chrono::system_clock::time_point deadline) { server_.Shutdown(deadline); }

 private:
  // These types are described in method_server.cc.
  struct CallFields;
  class Incoming;
  class Served;
  class RequestCall;
  class UnaryCall;
  class AnswerStream;
  class TwoWayCall;

  rpc::EventLoop* const loop_;
  const std::chrono::milliseconds stall_max_;
  std::unordered_map<std::string_view, const Method*> methods_;  // by path
  RecentLogins recent_logins_;                                   // for the loop's thread
  rpc::Server server_;
};

}  // namespace raftkv::server
