// Encodes the events of one revision for watches of the same keys, once for each kind of watch.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/watch/watch.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

// Holds encoded events that any number of streams share.
using SharedEvents = std::shared_ptr<const std::string>;

// Counts the memory that encoded events take until the last stream has sent them. Thread-safe.
class EventMemory {
 public:
  SharedEvents Keep(std::string events);
  size_t bytes() const { return bytes_->load(std::memory_order_relaxed); }

 private:
  // Streams may release events after the hub has gone.
  std::shared_ptr<std::atomic<size_t>> bytes_ = std::make_shared<std::atomic<size_t>>(0);
};

// Appends a change as an element of WatchResponse.events. `replaced` may be null.
void AppendEvent(const store::Change& change, const store::KeyVersion* replaced, std::string* out);

// Cuts encoded events into parts of about `bytes_max`, each with at least one event.
std::vector<std::string> SplitEvents(std::string_view events, size_t bytes_max);

class EventEncoder {
 public:
  // Looks up the version that a change replaced, and calls the function with it, or with null if
  // there is none. Returns false if that version is not in memory.
  using FindReplaced = std::function<bool(
      const store::Change&, const std::function<void(const store::KeyVersion*)>& use)>;

  // Creates an encoder for `changes`. All arguments must outlive it.
  EventEncoder(std::span<const store::Change* const> changes, const FindReplaced& find_replaced,
               EventMemory* memory)
      : changes_(changes), find_replaced_(find_replaced), memory_(memory) {}

  // Returns the events that `watch` wants; null if it wants none of them. Sets `missed` if they
  // can't be encoded without reading from disk.
  const SharedEvents& For(const Watch& watch, bool* missed);

 private:
  struct Encoded {
    bool done = false;
    bool missed = false;
    SharedEvents events;
  };
  void Encode(const Watch& watch, Encoded* out) const;

  const std::span<const store::Change* const> changes_;
  const FindReplaced& find_replaced_;
  EventMemory* const memory_;
  std::array<Encoded, 8> encoded_;
};

}  // namespace raftkv::server
