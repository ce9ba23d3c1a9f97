// Lets calls of the Lock and Election services wait for keys to change.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/locks/change_waiter.h"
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
  // `change` is as in ChangeWaiter::Done. The step must call WaitAgain or StopWatching in the end.
  virtual void OnChanged(etcdserverpb::WatchResponse&& change) = 0;
  // Ends the call after the client has gone away during a wait.
  virtual void OnLeft() = 0;
  // Continues after the watch of WaitFor has failed.
  virtual void OnWatchFailed(const Status& status) { call_->Finish(status); }
  void OnWritten() override {}

  // --- For steps to use. ---
  void WaitFor(std::vector<etcdserverpb::WatchCreateRequest> watches);
  void WaitAgain() { Waiter()->WaitAgain(Continuation()); }
  void StopWatching();
  bool HasLeft();
  StreamCall* call() const { return call_; }
  // Returns the context for requests in the client's name. It has no session.
  RequestContext Context() const;

  const QueueParts* const parts_;

 private:
  void OnRead(bool ok) final;
  void OnCancelled() final;
  void OnDone() final;
  void OnWaited(const Status& status, etcdserverpb::WatchResponse&& change);
  ChangeWaiter::Done Continuation();
  std::shared_ptr<ChangeWaiter> Waiter();

  StreamCall* const call_;
  std::shared_ptr<WaitingCall> self_;  // until OnDone

  std::mutex mutex_;
  bool left_ = false;
  std::shared_ptr<ChangeWaiter> waiter_;
};

}  // namespace raftkv::server
