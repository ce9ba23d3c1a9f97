// Answers probes and monitoring: /health, /livez, /readyz and /metrics, as etcd does.
#pragma once

#include <httplib.h>

#include <functional>
#include <string>
#include <string_view>

#include "server/api/node_api.h"
#include "server/http/http_handler.h"

namespace raftkv::server {

// Returns whether AddHealthRoutes handles this path.
bool IsHealthPath(std::string_view path);

// Returns whether the path is a probe's, whose answer contains the node's health and none of its
// data.
bool IsProbePath(std::string_view path);

// Returns what the answer for one of the paths of AddHealthRoutes may have to wait for.
HttpWait HealthWaitsFor(std::string_view path);

// Adds handlers for /health, /livez, /readyz and /metrics to `server`. `api` must outlive `server`.
// `metrics` returns the text of /metrics.
void AddHealthRoutes(httplib::Server* server, NodeApi* api,
                     const std::function<std::string()>& metrics);

}  // namespace raftkv::server
