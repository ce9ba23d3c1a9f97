#include "server/api/locks/change_waiter.h"

#include <utility>

namespace raftkv::server {

void ChangeWaiter::Start(const std::shared_ptr<ChangeWaiter>& self, WorkerPool* events,
                         const Method& watch, const RequestContext& context) {
  const std::weak_ptr<ChangeWaiter> waiter = self;
  const auto stream = LocalStream::Start(
      events, watch, context,
      [waiter, events](EncodedMessage message) {
        const auto alive = waiter.lock();
        if (alive == nullptr) return;
        if (message.deferred.empty()) return alive->OnAnswer(Join(std::move(message)));
        // The watch thread must not wait for the disk.
        events->Post([alive, large = std::move(message)] { alive->OnLargeAnswer(large); });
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
    if (std::exchange(cancelled_, true)) return;
    stream = stream_;
  }
  if (stream != nullptr) stream->Cancel();
}

void ChangeWaiter::OnLargeAnswer(const EncodedMessage& message) {
  const StatusOr<DeferredBytes::Chunk> first = message.deferred.front().bytes->Read(0);
  if (first.ok()) return OnAnswer(message.head + *first->bytes);
  End(Status::Ok());  // the caller reads the keys again
  Cancel();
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
  if (valid && !response.canceled()) {
    return response.events().empty() ? stream->Next() : Tell(Status::Ok(), std::move(response));
  }
  // A refused watch is an error, because trying again would spin.
  const bool refused = response.created() && response.canceled();
  End(refused ? Status(Code::kUnavailable, response.cancel_reason()) : Status::Ok());
  stream->Cancel();
}

void ChangeWaiter::WaitAgain(Done done) {
  std::unique_lock lock(mutex_);
  done_ = std::move(done);
  const std::optional<Status> ended = ended_;
  const std::shared_ptr<LocalStream> stream = stream_;
  lock.unlock();
  return ended ? Tell(*ended, {}) : stream->Next();
}

void ChangeWaiter::End(const Status& status) {
  {
    std::lock_guard lock(mutex_);
    ended_ = status;
  }
  Tell(status, {});
}

void ChangeWaiter::Tell(const Status& status, etcdserverpb::WatchResponse&& response) {
  Done done;
  {
    std::lock_guard lock(mutex_);
    done = std::exchange(done_, nullptr);
  }
  if (done) done(status, std::move(response));
}

}  // namespace raftkv::server
