#include "server/watch/watch_stream.h"

#include <utility>

namespace raftkv::server {
namespace {

// A connection copies pieces up to this size, and shares larger ones (rpc/byte_queue.h).
constexpr size_t kCopiedPieceMax = 8 << 10;

size_t CopiedBytes(const SharedEvents& piece) {
  return piece->size() <= kCopiedPieceMax ? piece->size() : 0;
}

}  // namespace

WatchStream::~WatchStream() {
  OnWritten();
  for (const Item& item : queue_) memory_->Release(item.charge, item.half);
}

bool WatchStream::HasRoom() const {
  return IsIdle() || (queue_bytes_ < limits_->stream_bytes_max && memory_->BacklogRoom() > 0);
}

// Going on costs a step through past changes, so there must be room for more than a few events.
bool WatchStream::IsDrained() const {
  const size_t half = limits_->stream_bytes_max / 2;
  return IsIdle() || (queue_bytes_ <= half && memory_->BacklogRoom() > half);
}

size_t WatchStream::OwnBytes(const Watch& watch, const EncodedEvents& events) const {
  const size_t queued = events.piece_count * sizeof(Item);
  // Small copies are counted when they are made.
  if (!copies_events_ || events.bytes <= kCopiedPieceMax) return queued;
  const size_t response = GetsFragments(watch, events) ? limits_->fragment_bytes : events.bytes;
  return queued + response + response / 3;  // JSON has keys and values in base64
}

void WatchStream::AddEvents(const Watch& watch, int64_t revision, const EncodedEvents& events,
                            EventMemory::Half half) {
  const bool gets_fragments = GetsFragments(watch, events);
  size_t fragment = 0;
  for (const EncodedEvents::Piece& piece : events.pieces) {
    const size_t bytes = piece.shared->size();
    if (gets_fragments && fragment > 0 && fragment + bytes > limits_->fragment_bytes) {
      queue_.back().ends = Item::Ends::kFragment;
      fragment = 0;
    }
    fragment += bytes;
    Item& item = queue_.emplace_back();
    item.piece = piece.shared;
    item.watch_id = watch.id;
    item.revision = revision;
  }
  Item& last = queue_.back();
  last.ends = Item::Ends::kRevision;
  last.charge = OwnBytes(watch, events);
  last.half = half;
  memory_->Charge(last.charge, half);
  queue_bytes_ += events.bytes;
}

void WatchStream::Answer(etcdserverpb::WatchResponse response) {
  queue_.emplace_back().answer = std::make_unique<etcdserverpb::WatchResponse>(std::move(response));
  ++answers_;
}

void WatchStream::SendNext(const FillHeader& fill_header, size_t copied_bytes_max) {
  if (writing_ || queue_.empty()) return;
  etcdserverpb::WatchResponse response;
  std::vector<SharedEvents> pieces;
  if (queue_.front().answer != nullptr) {
    response = std::move(*queue_.front().answer);
    queue_.pop_front();
    --answers_;
  } else {
    response = TakeEvents(copied_bytes_max, &pieces);
  }
  writing_ = true;
  fill_header(response.mutable_header());
  client_->Write({response.SerializeAsString(), std::move(pieces)});
}

etcdserverpb::WatchResponse WatchStream::TakeEvents(size_t copied_bytes_max,
                                                    std::vector<SharedEvents>* pieces) {
  const int64_t watch_id = queue_.front().watch_id;
  size_t copied = 0;
  // A client that is behind gets several revisions at once.
  const auto may_follow = [&](const Item& item) {
    return item.ends == Item::Ends::kRevision && item.watch_id == watch_id &&
           writing_bytes_ + item.piece->size() <= limits_->stream_bytes_max &&
           copied + CopiedBytes(item.piece) <= copied_bytes_max;
  };
  int64_t revision = 0;
  Item::Ends ends = Item::Ends::kNothing;
  while (ends == Item::Ends::kNothing ||
         (ends == Item::Ends::kRevision && !queue_.empty() && may_follow(queue_.front()))) {
    Item& item = queue_.front();
    revision = item.revision;
    ends = item.ends;
    copied += CopiedBytes(item.piece);
    writing_bytes_ += item.piece->size();
    writing_charges_[static_cast<size_t>(item.half)] += item.charge;
    pieces->push_back(std::move(item.piece));
    queue_.pop_front();
  }
  writing_charges_[static_cast<size_t>(EventMemory::Half::kSmall)] += copied;
  memory_->Charge(copied, EventMemory::Half::kSmall);

  etcdserverpb::WatchResponse response;
  response.set_watch_id(watch_id);
  response.mutable_header()->set_revision(revision);
  response.set_fragment(ends == Item::Ends::kFragment);
  return response;
}

void WatchStream::ReadNext() {
  if (reading_ || answers_ >= limits_->answers_max) return;
  reading_ = true;
  client_->ReadRequest();
}

void WatchStream::OnWritten() {
  writing_ = false;
  queue_bytes_ -= std::exchange(writing_bytes_, 0);
  for (const auto half : {EventMemory::Half::kSmall, EventMemory::Half::kLarge}) {
    memory_->Release(std::exchange(writing_charges_[static_cast<size_t>(half)], 0), half);
  }
}

}  // namespace raftkv::server
