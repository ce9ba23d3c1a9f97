#include "server/api/locks/change_waiter.h"

#include <utility>

namespace raftkv::server {

void ChangeWaiter::Start(const std::shared_ptr<ChangeWaiter>& self, WorkerPool* events,
                         const Method& watch, const RequestContext& context) {
  const std::weak_ptr<ChangeWaiter> waiter = self;
  const auto stream = LocalStream::Start(
      events, watch, context,
      [waiter](const std::string& message) {
        if (const auto alive = waiter.lock()) alive->OnAnswer(message);
      },
      [waiter](const Status& status) {
        if (const auto alive = waiter.lock()) alive->End(status);
      });
  bool cancelled = false;
  {
    std::lock_guard lock(self->mutex_);
    self->stream_ = stream;
    cancelled = self->cancelled_;
  }
  if (cancelled) {
    stream->Cancel();
    return;
  }
  for (const auto& create : self->watches_) {
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = create;
    stream->Send(request);
  }
}

void ChangeWaiter::Cancel() {
  std::shared_ptr<LocalStream> stream;
  {
    std::lock_guard lock(mutex_);
    cancelled_ = true;
    stream = stream_;
  }
  if (stream != nullptr) stream->Cancel();
}

void ChangeWaiter::OnAnswer(const std::string& message) {
  etcdserverpb::WatchResponse response;
  const bool valid = response.ParseFromString(message);
  std::shared_ptr<LocalStream> stream;
  {
    std::lock_guard lock(mutex_);
    stream = stream_;
  }
  // A watch is cancelled when revisions that it has not seen are compacted.
  if (valid && response.events().empty() && !response.canceled()) {
    stream->Next();
    return;
  }
  // A refused watch is an error, because trying again would spin.
  const bool refused = response.created() && response.canceled();
  End(refused ? Status(Code::kUnavailable, response.cancel_reason()) : Status::Ok());
  stream->Cancel();
}

void ChangeWaiter::End(const Status& status) {
  Done done;
  {
    std::lock_guard lock(mutex_);
    done = std::exchange(done_, nullptr);
  }
  if (done) done(status);
}

}  // namespace raftkv::server
