#include "server/api/local_stream.h"

#include <utility>

namespace raftkv::server {

std::shared_ptr<LocalStream> LocalStream::Start(WorkerPool* events, const Method& method,
                                                RequestContext context, OnAnswer on_answer,
                                                OnEnd on_end) {
  std::shared_ptr<LocalStream> stream(
      new LocalStream(events, std::move(on_answer), std::move(on_end)));
  stream->context = std::move(context);
  stream->self_ = stream;
  method.serve_stream(stream.get());
  return stream;
}

void LocalStream::Post(Event event) {
  {
    std::lock_guard lock(mutex_);
    events_.push_back(event);
    if (std::exchange(telling_, true)) return;
  }
  // The last event releases the call.
  pool_->Post([self = shared_from_this()] { self->TellAll(); });
}

void LocalStream::TellAll() {
  std::unique_lock lock(mutex_);
  while (!events_.empty()) {
    const Event next = events_.front();
    events_.pop_front();
    lock.unlock();
    Tell(next);
    lock.lock();
  }
  telling_ = false;
}

void LocalStream::Tell(Event event) {
  Handler* const handler = handler_;
  if (event == Event::kDone) {
    handler_ = nullptr;
    if (handler != nullptr) handler->OnDone();
    self_.reset();
  } else if (handler == nullptr) {
    return;  // the call has ended
  } else if (event == Event::kRead) {
    handler->OnRead(/*ok=*/true);
  } else if (event == Event::kReadAll) {
    handler->OnRead(/*ok=*/false);
  } else if (event == Event::kWritten) {
    handler->OnWritten();
  } else {
    handler->OnCancelled();
  }
}

void LocalStream::Send(const google::protobuf::Message& request) {
  std::unique_lock lock(mutex_);
  requests_.push_back(request.SerializeAsString());
  unread_bytes_ += requests_.back().size() + sizeof(std::string);
  EndReadIfPossible(std::move(lock));
}

void LocalStream::EndReadIfPossible(std::unique_lock<std::mutex> lock) {
  const bool has_request = !requests_.empty();
  if (!reading_ || (!has_request && !sent_all_)) return;
  reading_ = false;
  if (has_request) {
    request_ = std::move(requests_.front());
    requests_.pop_front();
    unread_bytes_ -= request_.size() + sizeof(std::string);
  }
  lock.unlock();
  Post(has_request ? Event::kRead : Event::kReadAll);
}

size_t LocalStream::unread_bytes() {
  std::lock_guard lock(mutex_);
  return unread_bytes_;
}

void LocalStream::Next() {
  {
    std::lock_guard lock(mutex_);
    if (!std::exchange(writing_, false)) return;
  }
  Post(Event::kWritten);
}

void LocalStream::Cancel() {
  Post(Event::kCancelled);
  {
    std::lock_guard lock(mutex_);
    cancelled_ = true;
    // The call may go on for a while, but the memory budget no longer counts its unread requests.
    requests_.clear();
    unread_bytes_ = 0;
  }
  // As with gRPC, a read or a write under way ends too.
  EndRequests();
  Next();
}

void LocalStream::EndRequests() {
  std::unique_lock lock(mutex_);
  sent_all_ = true;
  EndReadIfPossible(std::move(lock));
}

void LocalStream::StartRead() {
  std::unique_lock lock(mutex_);
  reading_ = true;
  EndReadIfPossible(std::move(lock));
}

bool LocalStream::Parse(google::protobuf::Message* request) {
  return request->ParseFromString(request_);
}

void LocalStream::StartWrite(EncodedMessage message) {
  bool cancelled = false;
  {
    std::lock_guard lock(mutex_);
    writing_ = true;
    cancelled = cancelled_;
  }
  if (cancelled) {
    Next();
  } else {
    on_answer_(std::move(message));
  }
}

void LocalStream::OnFinish(const Status& status) {
  on_end_(status);
  Post(Event::kDone);
}

}  // namespace raftkv::server
