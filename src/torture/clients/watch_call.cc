#include "torture/clients/watch_call.h"

#include <chrono>
#include <stop_token>
#include <thread>

#include "common/stop.h"
#include "rpc.grpc.pb.h"

namespace raftkv::torture {
namespace {

constexpr std::chrono::milliseconds kAskProgressEvery{100};

}  // namespace

grpc::Status Watch(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                   const std::vector<etcdserverpb::WatchRequest>& requests,
                   const std::function<void(const etcdserverpb::WatchResponse&)>& on_response,
                   const std::function<bool()>& wants_to_leave) {
  const auto stub = etcdserverpb::Watch::NewStub(channel);
  const auto stream = stub->Watch(context);
  for (const etcdserverpb::WatchRequest& request : requests) {
    if (!stream->Write(request)) break;
  }
  std::jthread asker([&](const std::stop_token& stop) {
    etcdserverpb::WatchRequest progress;
    progress.mutable_progress_request();
    while (!WaitForStop(stop, kAskProgressEvery)) {
      if (wants_to_leave()) return context->TryCancel();
      if (!stream->Write(progress)) return;
    }
  });
  etcdserverpb::WatchResponse response;
  while (stream->Read(&response)) on_response(response);
  asker.request_stop();
  asker.join();
  return stream->Finish();
}

}  // namespace raftkv::torture
