// Unpacks compressed gRPC messages.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::rpc {

// Unpacks gzip or deflate, whichever `packed` is. Stops with kResourceExhausted if the result would
// have more than `bytes_max` bytes. Returns kInvalidArgument for damaged data and other formats.
StatusOr<std::string> Unpack(std::string_view packed, size_t bytes_max);

}  // namespace raftkv::rpc
