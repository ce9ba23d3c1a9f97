// Converts errors, keys and values to JSON for the REST API.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "common/status.h"
#include "kv.pb.h"
#include "server/http/http_request.h"

namespace raftkv::server {

// Returns `{"error":{"code":...,"message":...}}`, on one line.
std::string ErrorJson(const HttpRefusal& error);

// Converts an error to its HTTP form.
HttpRefusal RefusalOf(const Status& status);

// Returns a key with its revisions as JSON. Key and value are base64, as in etcd's JSON.
nlohmann::json KeyJson(const mvccpb::KeyValue& kv, bool with_value);

}  // namespace raftkv::server
