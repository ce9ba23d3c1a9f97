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
  left_ = true;
  StopWatching();
}

void WaitingCall::OnDone() {
  StopWatching();
  self_.reset();
}

RequestContext WaitingCall::Context() const {
  // The client may wait for longer than its token is valid.
  parts_->gate->Recognize(&call_->context);
  return ContextOnBehalfOf(call_->context);
}

// --- Watching ---------------------------------------------------------------------------------

void WaitingCall::WaitFor(const std::vector<etcdserverpb::WatchCreateRequest>& watches) {
  // If the stream is refused, the next step may finish the call before this function returns.
  const std::shared_ptr<WaitingCall> self = shared_from_this();
  RequestContext context = Context();
  context.queue_step = QueueStep::kWait;
  std::unique_lock lock(mutex_);
  const uint64_t number = ++number_;
  ended_.reset();
  is_waiting_ = true;
  lock.unlock();
  const auto stream = LocalStream::Start(
      parts_->events, *FindMethod(*parts_->methods, "/etcdserverpb.Watch/Watch"),
      std::move(context),
      [weak = weak_from_this(), number](EncodedMessage message) {
        if (const auto alive = weak.lock()) alive->OnAnswer(number, std::move(message));
      },
      [weak = weak_from_this(), number](const Status& status) {
        if (const auto alive = weak.lock()) alive->OnWatched(number, status);
      });
  lock.lock();
  if (number != number_ || ended_) return;
  stream_ = stream;
  lock.unlock();
  if (left_) return StopWatching();
  for (const auto& create : watches) {
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = create;
    stream->Send(request);
  }
}

void WaitingCall::WaitAgain() {
  std::unique_lock lock(mutex_);
  is_waiting_ = true;
  const uint64_t number = number_;
  const std::optional<Status> ended = ended_;
  const std::shared_ptr<LocalStream> stream = stream_;
  lock.unlock();
  if (ended) return OnWatched(number, *ended);
  if (stream != nullptr) stream->Next();
}

void WaitingCall::StopWatching() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<LocalStream> stream = std::move(stream_);
  lock.unlock();
  if (stream != nullptr) stream->Cancel();
}

void WaitingCall::OnAnswer(uint64_t number, EncodedMessage message) {
  if (message.deferred.empty()) return OnResponse(number, Join(std::move(message)));
  // The watch thread must not wait for the disk.
  parts_->events->Post([this, self = shared_from_this(), number, large = std::move(message)] {
    const StatusOr<DeferredBytes::Chunk> first = large.deferred.front().bytes->Read(0);
    if (first.ok()) return OnResponse(number, large.head + *first->bytes);
    OnWatched(number, Status::Ok());  // the next step reads the keys again
  });
}

void WaitingCall::OnResponse(uint64_t number, const std::string& bytes) {
  etcdserverpb::WatchResponse response;
  // A watch is cancelled when revisions that it has not seen are compacted.
  if (!response.ParseFromString(bytes) || response.canceled()) {
    // A refused watch is an error, because trying again would spin.
    const bool refused = response.created() && response.canceled();
    return OnWatched(number,
                     refused ? Status(Code::kUnavailable, response.cancel_reason()) : Status::Ok());
  }
  if (!response.events().empty()) return OnWatched(number, Status::Ok(), std::move(response));
  std::unique_lock lock(mutex_);
  const std::shared_ptr<LocalStream> stream = number == number_ ? stream_ : nullptr;
  lock.unlock();
  if (stream != nullptr) stream->Next();
}

void WaitingCall::OnWatched(uint64_t number, const Status& status,
                            etcdserverpb::WatchResponse&& change) {
  const bool has_ended = change.events().empty();
  std::unique_lock lock(mutex_);
  if (number != number_) return;
  if (has_ended) ended_ = status;
  const std::shared_ptr<LocalStream> over = has_ended ? std::move(stream_) : nullptr;
  const bool goes_on = std::exchange(is_waiting_, false);
  lock.unlock();
  if (over != nullptr) over->Cancel();
  if (!goes_on) return;
  if (HasLeft()) {
    OnLeft();
  } else if (status.ok()) {
    OnChanged(std::move(change));
  } else {
    OnWatchFailed(status);
  }
}

}  // namespace raftkv::server
