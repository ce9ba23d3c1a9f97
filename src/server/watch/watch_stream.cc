#include "server/watch/watch_stream.h"

#include <utility>

namespace raftkv::server {

bool WatchStream::HasRoom() const {
  if (queue_bytes_ == 0) return true;
  return queue_bytes_ < limits_->stream_bytes_max && memory_->bytes() < limits_->events_bytes_max;
}

void WatchStream::AddEvents(const Watch& watch, int64_t revision, const SharedEvents& events) {
  queue_bytes_ += events->size();
  const auto add = [&](SharedEvents part, bool more_follow) {
    Response& response = queue_.emplace_back();
    response.message.set_watch_id(watch.id);
    response.message.mutable_header()->set_revision(revision);
    response.message.set_fragment(more_follow);
    response.bytes = part->size();
    response.events.push_back(std::move(part));
  };
  if (watch.may_fragment && events->size() >= limits_->fragment_bytes) {
    std::vector<std::string> parts = SplitEvents(*events, limits_->fragment_bytes);
    for (size_t i = 0; i < parts.size(); ++i) {
      add(std::make_shared<const std::string>(std::move(parts[i])), i + 1 < parts.size());
    }
    return;
  }
  // A client that is behind gets several revisions at once.
  if (!queue_.empty()) {
    Response& last = queue_.back();
    if (!last.events.empty() && last.message.watch_id() == watch.id &&
        last.bytes + events->size() <= limits_->stream_bytes_max) {
      last.message.mutable_header()->set_revision(revision);
      last.bytes += events->size();
      last.events.push_back(events);
      return;
    }
  }
  add(events, false);
}

void WatchStream::Answer(etcdserverpb::WatchResponse response) {
  queue_.emplace_back().message = std::move(response);
  ++answers_;
}

void WatchStream::SendNext(const FillHeader& fill_header) {
  if (writing_ || queue_.empty()) return;
  Response response = std::move(queue_.front());
  queue_.pop_front();
  if (response.events.empty()) --answers_;
  writing_ = true;
  writing_bytes_ = response.bytes;
  fill_header(response.message.mutable_header());
  client_->Write({response.message.SerializeAsString(), std::move(response.events)});
}

void WatchStream::ReadNext() {
  if (reading_ || answers_ >= limits_->answers_max) return;
  reading_ = true;
  client_->ReadRequest();
}

void WatchStream::OnWritten() {
  writing_ = false;
  queue_bytes_ -= std::exchange(writing_bytes_, 0);
}

}  // namespace raftkv::server
