// Converts between the calls of the JSON gateway and their form in HTTP.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <string>
#include <vector>

#include "common/status.h"
#include "server/api/request_context.h"
#include "server/http/http_answer.h"
#include "server/http/http_request.h"

namespace raftkv::server {

// JSON of up to this size is read and written within microseconds.
inline constexpr size_t kQuickJsonBytesMax = 4 << 10;

// `expected_bytes` saves the copies of a text that grows.
std::string ToJson(const google::protobuf::Message& message, size_t expected_bytes = 0);

// Cuts a body into its JSON values, which need nothing between them.
StatusOr<std::vector<std::string>> SplitJson(const std::string& body);

// Returns what the headers say about the call. Leaves `client_left` null.
StatusOr<RequestContext> ContextOf(const HttpRequest& request);

// Return etcd's JSON for an error: of a call, of a request that was refused before it became one,
// and of a stream that has begun.
std::string GatewayError(const Status& status);
std::string GatewayError(const HttpRefusal& refusal);
std::string GatewayStreamError(const Status& status);

HttpAnswer GatewayErrorAnswer(const Status& status);

}  // namespace raftkv::server
