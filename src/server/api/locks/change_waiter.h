// Waits until keys change, for services that are built on other services.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/local_stream.h"
#include "server/api/methods.h"

namespace raftkv::server {

// All functions are thread-safe and don't block. The object must live until `done` was called.
class ChangeWaiter {
 public:
  // Receives the result, once and on any thread. With OK, the response has the next events. If it has
  // none, a watch may have missed some, and the keys should be read again. After Cancel the result is
  // kCancelled. Any other error says why the watches ended. Of a revision that is too large for
  // memory, only the first events come.
  using Done = std::function<void(const Status&, etcdserverpb::WatchResponse&&)>;

  ChangeWaiter(std::vector<etcdserverpb::WatchCreateRequest> watches, Done done)
      : watches_(std::move(watches)), done_(std::move(done)) {}

  // Begins to wait. `events` is for LocalStream, and `watch` is etcdserverpb.Watch/Watch. `self` is
  // the waiter; it is shared so that it still exists if a watch ends late.
  static void Start(const std::shared_ptr<ChangeWaiter>& self, WorkerPool* events,
                    const Method& watch, const RequestContext& context);
  // After a result with events, waits for those that follow them.
  void WaitAgain(Done done);
  // Ends the watches, which go on until then. May be called at any time, even before Start.
  void Cancel();

 private:
  void OnAnswer(const std::string& message);
  void OnLargeAnswer(const EncodedMessage& message);
  void End(const Status& status);
  void Tell(const Status& status, etcdserverpb::WatchResponse&& response);

  const std::vector<etcdserverpb::WatchCreateRequest> watches_;
  std::mutex mutex_;
  Done done_;  // null once it was called
  std::shared_ptr<LocalStream> stream_;
  bool cancelled_ = false;
  std::optional<Status> ended_;
};

}  // namespace raftkv::server
