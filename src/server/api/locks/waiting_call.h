// Lets calls of the Lock and Election services wait for keys to change.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/local_stream.h"
#include "server/api/locks/retry_queue.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Points to the parts of the node that Lock and Election use. All must outlive the calls.
struct QueueParts {
  const RequestPath* path = nullptr;
  const Gate* gate = nullptr;
  const Methods* methods = nullptr;  // called on behalf of the client
  WorkerPool* events = nullptr;      // for LocalStream
  RetryQueue* retries = nullptr;

  void Range(etcdserverpb::RangeRequest request, const RequestContext& context,
             Done<etcdserverpb::RangeResponse> done) const {
    Call(*methods, "/etcdserverpb.KV/Range", std::move(request), context, std::move(done));
  }
  void Txn(etcdserverpb::TxnRequest request, const RequestContext& context,
           Done<etcdserverpb::TxnResponse> done) const {
    Call(*methods, "/etcdserverpb.KV/Txn", std::move(request), context, std::move(done));
  }
};

// Serves one call as a series of steps, which a subclass implements. One step runs at a time, and
// ends by beginning the next or by finishing the call. The object keeps itself alive while the call
// lasts.
class WaitingCall : public StreamCall::Handler, public std::enable_shared_from_this<WaitingCall> {
 public:
  WaitingCall(StreamCall* call, const QueueParts* parts) : parts_(parts), call_(call) {}

  // Begins to serve the call.
  void Start();

 protected:
  // --- Steps, for the call to implement. ---
  // Handles the request, which StreamCall::Parse decodes.
  virtual void OnRequest() = 0;
  // Continues after the change that WaitFor waited for has happened, or may have happened.
  // `change` has the next events; of a revision that is too large for memory, only the first ones. If
  // it has none, a watch may have missed some, and the keys should be read again. The step must call
  // WaitAgain or StopWatching in the end.
  virtual void OnChanged(etcdserverpb::WatchResponse&& change) = 0;
  // Ends the call after the client has gone away during a wait.
  virtual void OnLeft() = 0;
  // Continues after the watch of WaitFor has failed.
  virtual void OnWatchFailed(const Status& status) { call_->Finish(status); }
  void OnWritten() override {}

  // --- For steps to use. ---
  void WaitFor(const std::vector<etcdserverpb::WatchCreateRequest>& watches);
  // After a change with events, waits for those that follow them.
  void WaitAgain();
  // Ends the watches, which go on until then.
  void StopWatching();
  bool HasLeft() const { return left_; }
  StreamCall* call() const { return call_; }
  // Returns the context for requests in the client's name. It has no session.
  RequestContext Context() const;

  const QueueParts* const parts_;

 private:
  void OnRead(bool ok) final;
  void OnCancelled() final;
  void OnDone() final;
  // These take the output of the watch stream with that number, on any thread.
  void OnAnswer(uint64_t number, EncodedMessage message);
  void OnResponse(uint64_t number, const std::string& bytes);
  // A `change` without events ends the stream.
  void OnWatched(uint64_t number, const Status& status, etcdserverpb::WatchResponse&& change = {});

  StreamCall* const call_;
  std::shared_ptr<WaitingCall> self_;  // until OnDone
  std::atomic<bool> left_{false};

  std::mutex mutex_;
  uint64_t number_ = 0;                  // of the newest watch stream; older ones may still answer
  std::shared_ptr<LocalStream> stream_;  // null once it has ended, or was cancelled
  std::optional<Status> ended_;          // why it has ended
  bool is_waiting_ = false;              // the next step begins with a change, or with that end
};

}  // namespace raftkv::server
