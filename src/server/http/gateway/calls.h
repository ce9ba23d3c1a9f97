// Carries out a call of the JSON gateway without taking a thread.
#pragma once

#include <memory>

#include "server/api/node_api.h"
#include "server/http/http_handler.h"

namespace raftkv::server {

// Calls `method` with the request's body, or with the messages of its WebSocket. `api` and `method`
// must outlive the call.
std::unique_ptr<HttpStream> StartGatewayCall(NodeApi* api, const Method& method,
                                             const HttpRequest& request,
                                             HttpStream::OnPiece on_piece);

}  // namespace raftkv::server
