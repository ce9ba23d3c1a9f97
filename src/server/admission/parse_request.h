// Decodes the requests of gRPC calls.
#pragma once

#include <google/protobuf/message.h>

#include <string_view>

namespace raftkv::server {

// Returns false if `bytes` are not a message of the type of `request`. As in etcd, that includes a
// known field with the wrong wire type, which protobuf's C++ library would skip like an unknown
// field. Unknown fields are allowed.
bool ParseGrpcRequest(std::string_view bytes, google::protobuf::Message* request);

}  // namespace raftkv::server
