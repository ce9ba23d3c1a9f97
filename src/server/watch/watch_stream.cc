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

bool WatchStream::AddMeasured(const Watch& watch, std::shared_ptr<const MeasuredEvents> events) {
  if (events->bytes > limits_->response_bytes_max && !watch.may_fragment && !copies_events_)
    return false;
  // The stream counts as full until their turn has come. Otherwise events that are queued behind them
  // could take the memory that they need for their chunks, and neither would ever be sent.
  queue_bytes_ += events->bytes + limits_->stream_bytes_max;
  Item& item = queue_.emplace_back();
  item.large = std::make_unique<Item::Large>(Item::Large{std::move(events), watch.may_fragment});
  item.watch_id = watch.id;
  item.charge = sizeof(Item) + sizeof(Item::Large);
  memory_->Charge(item.charge, item.half);
  return true;
}

// A chunk is in memory twice while it is made. Its JSON is larger, and the connection copies that.
size_t WatchStream::ChunkCharge() const {
  return queue_.front().large->events->ChunkBytesMax() * (copies_events_ ? 4 : 2);
}

bool WatchStream::LacksChunkMemory() const {
  return !writing_ && !queue_.empty() && queue_.front().large != nullptr &&
         !memory_->FitsIn(EventMemory::Half::kLarge, ChunkCharge(), /*is_idle=*/true);
}

void WatchStream::Answer(etcdserverpb::WatchResponse response) {
  queue_.emplace_back().answer = std::make_unique<etcdserverpb::WatchResponse>(std::move(response));
  ++answers_;
}

void WatchStream::SendNext(const FillHeader& fill_header, size_t copied_bytes_max) {
  if (writing_ || queue_.empty()) return;
  etcdserverpb::WatchResponse response;
  EncodedMessage message;
  if (queue_.front().answer != nullptr) {
    response = std::move(*queue_.front().answer);
    queue_.pop_front();
    --answers_;
  } else if (queue_.front().large != nullptr) {
    response = TakeLarge(&message);
  } else {
    response = TakeEvents(copied_bytes_max, &message.rest);
  }
  writing_ = true;
  fill_header(response.mutable_header());
  message.head = response.SerializeAsString();
  client_->Write(std::move(message));
}

etcdserverpb::WatchResponse WatchStream::TakeLarge(EncodedMessage* message) {
  Item& item = queue_.front();
  Item::Large& large = *item.large;
  const MeasuredEvents& events = *large.events;
  const MeasuredEvents::Span span =
      large.in_fragments ? events.fragments[large.fragments_sent++] : events.whole();
  message->Append(DeferEvents(large.events, span));
  writing_bytes_ = span.bytes;
  writing_charges_[static_cast<size_t>(EventMemory::Half::kLarge)] = ChunkCharge();
  memory_->Charge(ChunkCharge(), EventMemory::Half::kLarge);

  etcdserverpb::WatchResponse response;
  response.set_watch_id(item.watch_id);
  response.mutable_header()->set_revision(events.revision);
  response.set_fragment(span.end_sub < events.whole().end_sub);
  if (!response.fragment()) {
    queue_bytes_ -= limits_->stream_bytes_max;
    memory_->Release(item.charge, item.half);
    queue_.pop_front();
  }
  return response;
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
