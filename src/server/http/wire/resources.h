// Holds what all requests of an HTTP server share.
#pragma once

#include "common/worker_pool.h"
#include "rpc/event_loop.h"
#include "server/admission/rooms/http_room.h"
#include "server/http/http_handler.h"

namespace raftkv::server {

struct HttpResources {
  // `own_handler` must outlive this object.
  HttpResources(const HttpLimits& own_limits, const HttpHandler* own_handler)
      : limits(own_limits), handler(own_handler) {}

  // Returns the whole answer for a refused request.
  HttpAnswer Refuse(const HttpRequest& head, const HttpRefusal& refusal) const {
    HttpAnswer answer = JsonAnswer(refusal.status, handler->RefusalBody(head, refusal));
    answer.head->fields += handler->HeadersFor(head);
    return answer;
  }

  const HttpLimits limits;
  const HttpHandler* const handler;
  rpc::EventLoop loop;
  WorkerPool threads{HttpRoom::Threads(), "http"};
  WorkerPool piece_threads{2, "http-pieces"};  // make the pieces of streams
  HttpRoom room{limits};                       // for the loop's thread
};

}  // namespace raftkv::server
