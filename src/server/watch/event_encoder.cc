#include "server/watch/event_encoder.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "common/coding.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

// Protobuf tags: the field's number and its wire type.
constexpr char Varint(int field) { return static_cast<char>(field << 3); }
constexpr char Bytes(int field) { return static_cast<char>((field << 3) | 2); }
constexpr char kEvents = Bytes(11);  // WatchResponse.events

size_t VarintBytes(uint64_t v) { return (std::bit_width(v | 1) + 6) / 7; }

size_t NestedBytes(size_t bytes) { return 1 + VarintBytes(bytes) + bytes; }

// mvccpb.Event. `replaced` may be null.
size_t EventBytes(const store::Change& change, const store::KeyVersion* replaced) {
  return (change.version.tombstone ? 2 : 0) + NestedBytes(KeyValueBytes(change.version)) +
         (replaced != nullptr ? NestedBytes(KeyValueBytes(*replaced)) : 0);
}

// Puts events into pieces. Once they have outgrown the memory, it only adds up their sizes.
class PieceWriter {
 public:
  PieceWriter(const EventEncoder::Parts& parts, EncodedEvents* out) : parts_(parts), out_(out) {}

  void AddShared(SharedEvents piece) {
    open_bytes_ = 0;
    ++out_->piece_count;
    out_->bytes += piece->size();
    if (!out_->is_too_large) out_->pieces.emplace_back().shared = std::move(piece);
  }

  // `change` points into the list of changes that is being encoded.
  void AddEvent(const store::Change* const* change, const store::KeyVersion* replaced) {
    const size_t bytes = EncodedEventBytes(**change, replaced);
    if (open_bytes_ == 0 || open_bytes_ + bytes > parts_.piece_bytes_max) OpenPiece();
    open_bytes_ += bytes;
    out_->bytes += bytes;
    out_->fresh_bytes += bytes;
    if (out_->is_too_large) return;
    EncodedEvents::Piece& piece = out_->pieces.back();
    piece.changes = {change - piece.changes.size(), change + 1};
    AppendEvent(**change, replaced, &piece.fresh);
  }

 private:
  void OpenPiece() {
    open_bytes_ = 0;
    ++out_->piece_count;
    out_->fresh_bytes += EventMemory::kKeepOverhead;
    if (parts_.memory->HalfFor(out_->fresh_bytes) == EventMemory::Half::kLarge &&
        !parts_.memory->Fits(out_->fresh_bytes, /*is_idle=*/true)) {
      out_->is_too_large = true;
      out_->pieces.clear();
    }
    if (out_->is_too_large) return;
    // Otherwise the spare capacity of all pieces would add up before Keep gives it back.
    if (!out_->pieces.empty()) out_->pieces.back().fresh.shrink_to_fit();
    out_->pieces.emplace_back();
  }

  const EventEncoder::Parts& parts_;
  EncodedEvents* const out_;
  size_t open_bytes_ = 0;  // the size of the piece that takes the next event; 0: there is none
};

}  // namespace

void AppendEvent(const store::Change& change, const store::KeyVersion* replaced, std::string* out) {
  const size_t bytes = EventBytes(change, replaced);
  out->reserve(out->size() + NestedBytes(bytes));
  out->push_back(kEvents);
  AppendVarint(out, bytes);
  using mvccpb::Event;
  if (change.version.tombstone) *out += {Varint(Event::kTypeFieldNumber), Event::DELETE};
  store::AppendKeyValue(Event::kKvFieldNumber, change.version, KeyValueBytes(change.version), out);
  if (replaced != nullptr)
    store::AppendKeyValue(Event::kPrevKvFieldNumber, *replaced, KeyValueBytes(*replaced), out);
}

size_t EncodedEventBytes(const store::Change& change, const store::KeyVersion* replaced) {
  return NestedBytes(EventBytes(change, replaced));
}

EncodedEvents& EventEncoder::For(WatchKind kind) {
  const size_t filter = kind.no_puts ? 2 : (kind.no_deletes ? 1 : 0);
  EncodedEvents& events = encoded_[2 * filter + (kind.with_replaced ? 1 : 0)];
  if (events.piece_count == 0 && !events.needs_disk) {
    events.with_replaced = kind.with_replaced;
    Encode(WantedBy(kind), &events);
  }
  return events;
}

SharedPieces::Changes EventEncoder::WantedBy(WatchKind kind) {
  if (!kind.no_puts && !kind.no_deletes) return changes_;
  std::vector<const store::Change*>& wanted = filtered_[kind.no_puts ? 1 : 0];
  if (wanted.empty()) {
    std::ranges::copy_if(changes_, std::back_inserter(wanted),
                         [&](const store::Change* change) { return kind.Wants(*change); });
  }
  return wanted;
}

void EventEncoder::Encode(SharedPieces::Changes changes, EncodedEvents* out) const {
  PieceWriter writer(parts_, out);
  while (!changes.empty()) {
    out->needs_disk = out->bytes > parts_.bytes_max;
    if (out->needs_disk) return;
    SharedPieces::Found found = parts_.shared->Find(changes, out->with_replaced);
    if (found.piece != nullptr) {
      writer.AddShared(std::move(found.piece));
      changes = changes.subspan(found.changes);
      continue;
    }
    const auto add = [&](const store::KeyVersion* replaced) {
      writer.AddEvent(changes.data(), replaced);
    };
    if (!out->with_replaced || changes.front()->previous.none()) {
      add(nullptr);
    } else if (!parts_.find_replaced(*changes.front(), add)) {
      out->needs_disk = true;
      return;
    }
    changes = changes.subspan(1);
  }
}

void EventEncoder::Keep(EncodedEvents* events, EventMemory::Half half) const {
  if (std::exchange(events->fresh_bytes, 0) == 0) return;
  // Remembering every small event would cost more than it saves.
  const bool is_worth_sharing = events->bytes >= parts_.piece_bytes_max;
  for (EncodedEvents::Piece& piece : events->pieces) {
    if (piece.shared != nullptr) continue;
    piece.shared = parts_.memory->Keep(std::move(piece.fresh), half);
    if (is_worth_sharing) parts_.shared->Add(piece.changes, events->with_replaced, piece.shared);
  }
}

}  // namespace raftkv::server
