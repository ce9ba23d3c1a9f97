// Holds the limits of an HTTP server. docs/use/http.md states them for users.
#pragma once

#include <chrono>
#include <cstddef>

#include "server/admission/rooms/memory_budget.h"

namespace raftkv::server {

struct HttpLimits {
  using Time = std::chrono::milliseconds;

  size_t body_bytes = 1 << 20;
  // At this many connections, a new one replaces an idle one of the client that holds the most.
  size_t connections = 256;
  // Requests that are being answered or wait for their turn. Watches, locks and elections count as
  // streams. Probes, and the renewals of leases, count by themselves.
  size_t requests = 1000;
  size_t streams = 100;
  // While answers of this size wait for their clients, no more requests for keys begin.
  size_t unsent_bytes = 256 << 20;
  size_t large_bodies_bytes = 256 << 20;
  // At most so many lists begin at a time, and so many of their later pages are read.
  size_t lists_at_once = 256;
  // Lowers the last three, and counts the connections.
  MemoryBudget* memory = StandaloneBudget();

  Time idle{60'000};    // between two requests
  Time head{10'000};    // for the request line and headers as a whole
  Time body{30'000};    // for the body as a whole
  Time answer{60'000};  // to take the answer, or each of its pieces
  Time turn{30'000};    // for which a request waits
  Time probe_turn{5'000};
  // How long the server keeps reading from a connection before closing it. Closing it with unread
  // bytes would reset it, and the client might lose the answer.
  Time leave{5'000};
  // How long a client may take for a large body or an answer while others wait for that memory.
  Time patience{5'000};
  Time heartbeat{15'000};  // between heartbeats of an idle stream
  // How long an answer may be in the making before the server finds out whether its client has left.
  Time unwatched{100};
};

}  // namespace raftkv::server
