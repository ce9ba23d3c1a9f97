// Carries HTTP requests and answers between many connections and a few threads.
//
// One thread waits for all connections at once: it collects each request until it is whole, and
// sends its answer. The threads that make the answers never wait for a client, so slow and idle
// clients can't use them up. The parts are in the folder wire.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>

#include "rpc/byte_stream.h"
#include "server/grpc/plain_request.h"
#include "server/http/http_handler.h"
#include "server/http/wire/clients.h"
#include "server/http/wire/resources.h"

namespace raftkv::server {

// All functions are thread-safe.
class HttpServer {
 public:
  // `handler` must outlive this.
  HttpServer(const HttpLimits& limits, const HttpHandler* handler);
  ~HttpServer();  // Stops at once.

  // Serves a connection of HTTP/1.
  void Take(rpc::Accepted accepted);
  // Returns the function that serves requests of HTTP/2. Their connections must be closed before
  // this object is destroyed.
  TakePlainRequest TakeHttp2();
  // Returns the server's own loop, which may serve connections of HTTP/2 until Stop.
  rpc::EventLoop* loop() { return &resources_.loop; }

  // Takes no more requests, finishes those that have arrived completely, and cuts off what is not
  // finished by `deadline`. Streams have to end by themselves. Idempotent.
  void Drain(std::chrono::system_clock::time_point deadline);
  // Drains at once, waits for the handler's calls to return, and ends the threads. Idempotent.
  void Stop();

 private:
  void Add(rpc::Accepted accepted);

  HttpResources resources_;
  HttpClients clients_;
  uint64_t connections_made_ = 0;  // used by the loop's thread
  std::mutex mutex_;
  bool is_draining_ = false;
};

}  // namespace raftkv::server
