// Unpacks compressed gRPC messages.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/status.h"
#include "rpc/call_headers.h"

namespace raftkv::rpc {

// Unpacks gzip or deflate. Stops with kResourceExhausted if the result would have more than
// `bytes_max` bytes. Returns kInvalidArgument for damaged data and other encodings.
StatusOr<std::string> Unpack(std::string_view packed, Encoding encoding, size_t bytes_max);

}  // namespace raftkv::rpc
