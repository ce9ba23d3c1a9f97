// Answers GET /v1/kv, which lists keys.
#pragma once

#include <httplib.h>

#include "common/status.h"
#include "server/api/methods.h"
#include "server/http/http_target.h"

namespace raftkv::server {

// Fills in `response`, or begins an answer in pieces if the list is long. Blocks. Call it only from
// a handler of HttpLibrary.
Status ListKeys(const Methods* methods, const Target& target, httplib::Response& response);

}  // namespace raftkv::server
