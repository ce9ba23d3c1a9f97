// Runs one stream of watches.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include "rpc.pb.h"

namespace raftkv::torture {

// Sends the requests on a new stream and passes every response to `on_response`, until the stream
// breaks or `wants_to_leave` returns true. A separate thread calls `wants_to_leave` ten times a
// second. Each time, the server is also asked how far it has served the watches. Returns how the
// stream ended: kCancelled after `wants_to_leave`.
grpc::Status Watch(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                   const std::vector<etcdserverpb::WatchRequest>& requests,
                   const std::function<void(const etcdserverpb::WatchResponse&)>& on_response,
                   const std::function<bool()>& wants_to_leave);

}  // namespace raftkv::torture
