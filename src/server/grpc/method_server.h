// Serves the table of methods (api/methods.h) to clients that speak gRPC.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/worker_pool.h"
#include "rpc/event_loop.h"
#include "rpc/server.h"
#include "server/api/methods.h"
#include "server/auth/recent_logins.h"
#include "server/grpc/plain_request.h"

namespace raftkv::server {

class MethodServer {
 public:
  static constexpr std::chrono::seconds kStallMax{30};

  // Serves `methods` on `loop`. Messages from clients may have up to `message_bytes_max` bytes.
  // A backup, or the answer of a scan, ends if its client takes nothing of it for `stall_max`.
  // Requests that are not gRPC go to `take_plain`, or get 415 if that is null. For `connections_max`
  // and `room`, see rpc::Server::Options. `methods` and `loop` must outlive this object.
  MethodServer(const Methods& methods, rpc::EventLoop* loop, size_t message_bytes_max,
               TakePlainRequest take_plain = nullptr,
               std::chrono::milliseconds stall_max = kStallMax, size_t connections_max = 0,
               BufferRoom* room = nullptr);

  // Gives the error for each call that is not among the methods. Call it before Take.
  void RefuseOthersWith(std::function<Status(std::string_view path)> refusal) {
    refusal_of_others_ = std::move(refusal);
  }

  // Forward to the functions of the same name in rpc::Server.
  void Take(rpc::Accepted accepted) { server_.Take(std::move(accepted)); }
  size_t connections() { return server_.connections(); }
  const rpc::Traffic& traffic() const { return server_.traffic(); }
  void Shutdown(std::chrono::system_clock::time_point deadline) { server_.Shutdown(deadline); }

 private:
  // These types are described in method_server.cc.
  class Incoming;
  class Served;
  class RequestCall;
  class UnaryCall;
  class AnswerStream;
  class TwoWayCall;

  rpc::EventLoop* const loop_;
  const TakePlainRequest take_plain_;
  const std::chrono::milliseconds stall_max_;
  std::unordered_map<std::string_view, const Method*> methods_;  // by path
  std::function<Status(std::string_view path)> refusal_of_others_;
  RecentLogins recent_logins_;                   // for the loop's thread
  WorkerPool chunk_readers_{2, "chunk-reader"};  // for DeferredSender
  rpc::Server server_;
};

}  // namespace raftkv::server
