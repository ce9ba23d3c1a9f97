#include "server/api/locks/waiting_call.h"

#include <utility>

namespace raftkv::server {

void WaitingCall::Start() {
  if (const Status status = parts_->path->CheckLeader(call_->context); !status.ok()) {
    call_->Finish(status);
    return;
  }
  self_ = shared_from_this();
  call_->Serve(this);
  call_->StartRead();
}

void WaitingCall::OnRead(bool ok) {
  if (ok) {
    OnRequest();
  } else {
    call_->Finish({Code::kInternal, "raftkv: there was no request"});
  }
}

void WaitingCall::OnCancelled() {
  {
    std::lock_guard lock(mutex_);
    left_ = true;
  }
  StopWatching();
}

void WaitingCall::OnDone() {
  StopWatching();
  self_.reset();
}

std::shared_ptr<ChangeWaiter> WaitingCall::Waiter() {
  std::lock_guard lock(mutex_);
  return waiter_;
}

void WaitingCall::StopWatching() {
  if (const std::shared_ptr<ChangeWaiter> waiter = Waiter()) waiter->Cancel();
}

ChangeWaiter::Done WaitingCall::Continuation() {
  return std::bind_front(&WaitingCall::OnWaited, shared_from_this());
}

bool WaitingCall::HasLeft() {
  std::lock_guard lock(mutex_);
  return left_;
}

RequestContext WaitingCall::Context() const {
  // The client may wait for longer than its token is valid.
  parts_->gate->Recognize(&call_->context);
  return ContextOnBehalfOf(call_->context);
}

void WaitingCall::OnWaited(const Status& status, etcdserverpb::WatchResponse&& change) {
  if (HasLeft()) {
    OnLeft();
  } else if (status.ok()) {
    OnChanged(std::move(change));
  } else {
    OnWatchFailed(status);
  }
}

void WaitingCall::WaitFor(std::vector<etcdserverpb::WatchCreateRequest> watches) {
  auto waiter = std::make_shared<ChangeWaiter>(std::move(watches), Continuation());
  bool left = false;
  {
    std::lock_guard lock(mutex_);
    waiter_ = waiter;
    left = left_;
  }
  if (left) waiter->Cancel();
  RequestContext context = Context();
  context.queue_step = QueueStep::kWait;
  ChangeWaiter::Start(waiter, parts_->events,
                      *FindMethod(*parts_->methods, "/etcdserverpb.Watch/Watch"), context);
}

}  // namespace raftkv::server
