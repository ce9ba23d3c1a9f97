// Decodes the body of a put command without copying its value.
#pragma once

#include <optional>
#include <string_view>

#include "rpc.pb.h"

namespace raftkv::store {

// Decodes all fields but the value into `request`, and returns the value, which points into `body`
// or into `request`. Don't use request->value(). Returns nullopt if `body` is not a PutRequest.
std::optional<std::string_view> ParsePutBody(std::string_view body,
                                             etcdserverpb::PutRequest* request);

}  // namespace raftkv::store
