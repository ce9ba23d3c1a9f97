#include "torture/clients/watch_call.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>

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
  std::mutex mutex;
  std::condition_variable changed;
  bool is_over = false;
  std::thread asker([&] {
    etcdserverpb::WatchRequest progress;
    progress.mutable_progress_request();
    std::unique_lock lock(mutex);
    while (!changed.wait_for(lock, kAskProgressEvery, [&] { return is_over; })) {
      lock.unlock();
      const bool leaves = wants_to_leave();
      if (leaves) context->TryCancel();
      const bool goes_on = !leaves && stream->Write(progress);
      lock.lock();
      if (!goes_on) return;
    }
  });
  etcdserverpb::WatchResponse response;
  while (stream->Read(&response)) on_response(response);
  {
    std::lock_guard lock(mutex);
    is_over = true;
  }
  changed.notify_one();
  asker.join();
  return stream->Finish();
}

}  // namespace raftkv::torture
