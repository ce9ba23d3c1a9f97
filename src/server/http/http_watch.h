// Serves GET /v1/watch, which sends the changes of keys as server-sent events. See
// docs/use/http.md.
#pragma once

#include <memory>
#include <optional>

#include "server/api/node_api.h"
#include "server/http/http_handler.h"
#include "server/http/http_request.h"

namespace raftkv::server {

inline constexpr char kWatchPath[] = "/v1/watch";

// Returns why a request for kWatchPath is refused, or nullopt if it is valid.
std::optional<HttpRefusal> CheckHttpWatch(const HttpRequest& head);

// Begins to answer a request that CheckHttpWatch has accepted. Does not block. `api` must outlive
// the stream.
std::unique_ptr<HttpStream> StartHttpWatch(NodeApi* api, const HttpRequest& request,
                                           HttpStream::OnPiece on_piece);

}  // namespace raftkv::server
