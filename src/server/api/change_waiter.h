// Waits until keys change, for services that are built on others.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/local_stream.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Thread-safe; nothing here blocks. It must live until `done` was called.
class ChangeWaiter {
 public:
  // Gets, once and on any thread: OK when one of the watches has had an event or may have missed
  // one, so that the keys should be looked at again; kCancelled after Cancel; or why the watches
  // ended.
  using Done = std::function<void(const Status&)>;

  ChangeWaiter(std::vector<etcdserverpb::WatchCreateRequest> watches, Done done)
      : watches_(std::move(watches)), done_(std::move(done)) {}

  // Begins to wait. `events` is for LocalStream, and `watch` is etcdserverpb.Watch/Watch. `self` is
  // this object: a watch that ends late must not find it gone.
  static void Start(const std::shared_ptr<ChangeWaiter>& self, WorkerPool* events,
                    const Method& watch, const RequestContext& context);
  // May come at any time, also before Start.
  void Cancel();

 private:
  void OnAnswer(const std::string& message);
  void End(const Status& status);

  const std::vector<etcdserverpb::WatchCreateRequest> watches_;
  std::mutex mutex_;
  Done done_;  // null once it was called
  std::shared_ptr<LocalStream> stream_;
  bool cancelled_ = false;
};

}  // namespace raftkv::server
