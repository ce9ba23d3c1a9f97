// Opens the sockets at which a server listens.
#pragma once

#include <vector>

#include "common/status.h"
#include "common/url.h"

namespace raftkv::server {

// Returns non-blocking sockets for all addresses of `url`, at least one. The caller owns them. A
// Unix socket's file is replaced if nobody listens there any more. Returns kUnavailable, with the
// address and what to do, if that fails.
StatusOr<std::vector<int>> ListenAt(const Url& url);

// Returns the port of a listening socket, or 0 for a Unix socket.
int PortOf(int listener);

}  // namespace raftkv::server
