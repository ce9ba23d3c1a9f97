// Encodes the events of one revision for watches of the same keys, once for each kind of watch.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "server/watch/event_memory.h"
#include "server/watch/shared_pieces.h"
#include "server/watch/watch.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

// These two write and measure one element of WatchResponse.events. `replaced` may be null.
void AppendEvent(const store::Change& change, const store::KeyVersion* replaced, std::string* out);
size_t EncodedEventBytes(const store::Change& change, const store::KeyVersion* replaced);

// Holds the events of one revision for one kind of watch, as elements of WatchResponse.events.
struct EncodedEvents {
  struct Piece {
    SharedEvents shared;  // null until the piece is counted (EventEncoder::Keep)
    std::string fresh;    // the events until then
    SharedPieces::Changes changes;
  };

  std::vector<Piece> pieces;  // each with at least one event
  size_t piece_count = 0;
  size_t bytes = 0;
  size_t fresh_bytes = 0;  // the memory that keeping the pieces would add
  bool with_replaced = false;
  // In these two cases `pieces` is incomplete.
  bool needs_disk = false;    // a replaced version is not in memory, or the events are too large
  bool is_too_large = false;  // they don't fit into memory now, so they were only measured
};

class EventEncoder {
 public:
  // Looks up the version that a change replaced, and calls the function with it, or with null if
  // there is none. Returns false if that version is not in memory.
  using FindReplaced = std::function<bool(
      const store::Change&, const std::function<void(const store::KeyVersion*)>& use)>;

  struct Parts {
    FindReplaced find_replaced;
    EventMemory* memory = nullptr;
    SharedPieces* shared = nullptr;
    size_t piece_bytes_max = 0;  // only a piece with one event may be larger
    // Events beyond this size are given up with `needs_disk`, so that they get streamed.
    size_t bytes_max = SIZE_MAX;
  };

  // Creates an encoder for `changes`. All arguments must outlive it.
  EventEncoder(SharedPieces::Changes changes, const Parts& parts)
      : changes_(changes), parts_(parts) {}

  // Returns the events that a watch of `kind` wants, which must be at least one.
  EncodedEvents& For(WatchKind kind);
  // Counts the fresh pieces in `half` of the memory, and makes them shared.
  void Keep(EncodedEvents* events, EventMemory::Half half) const;

 private:
  SharedPieces::Changes WantedBy(WatchKind kind);
  void Encode(SharedPieces::Changes changes, EncodedEvents* out) const;

  const SharedPieces::Changes changes_;
  const Parts& parts_;
  std::array<std::vector<const store::Change*>, 2> filtered_;  // only puts; only deletes
  std::array<EncodedEvents, 6> encoded_;
};

}  // namespace raftkv::server
