// Applies the settings that all gRPC servers of a process share.
#pragma once

#include <grpcpp/grpcpp.h>

namespace raftkv::server {

// Sets the channel arguments that every server of this process shares.
void SetServerArguments(grpc::ServerBuilder* builder);

}  // namespace raftkv::server
