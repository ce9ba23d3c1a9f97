// Answers GET /v1/kv, which lists keys.
#pragma once

#include "common/status.h"
#include "server/api/methods.h"
#include "server/http/http_target.h"

namespace raftkv::server {

// Sets the answer of the current exchange, which is in pieces if the list is long. Blocks. Call it only
// from a handler of HttpLibrary.
Status ListKeys(const Methods* methods, const Target& target);

}  // namespace raftkv::server
