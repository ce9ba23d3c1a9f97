// Uses cpp-httplib to route and answer requests, without its connections and threads.
#pragma once

#include <httplib.h>

#include <optional>
#include <string>

#include "server/http/http_answer.h"
#include "server/http/http_request.h"

namespace raftkv::server {

// Answers requests that were read elsewhere. The library's own connections are not used, because
// the library forgets what it has read ahead, mistakes a body that no handler reads for the next
// request, and gives each connection a thread for as long as the client likes. Routes and handlers
// are set as the library documents it.
//
// Handlers learn who the client is from CurrentExchange.
class HttpLibrary : public httplib::Server {
 public:
  // Returns the answer to a request. Several threads may call this at once.
  HttpAnswer Answer(const HttpRequest& request);

 private:
  // Calls the library's process_request, which takes addresses too since version 0.18.
  template <typename Setup>
  void Process(httplib::Stream& stream, const Setup& setup);
};

// Holds what a handler needs for a long answer. The library's types have no room for it.
struct HttpExchange {
  const HttpRequest* request;
  std::optional<HttpAnswer> answer = std::nullopt;  // if set, it replaces the library's
};

// Returns the exchange that this thread answers. Only handlers may call this.
HttpExchange& CurrentExchange();

}  // namespace raftkv::server
