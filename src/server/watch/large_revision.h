// Gives watches a revision whose events don't fit into memory, by reading it twice.
//
// The first reading only measures the events, because a gRPC message begins with its length. The
// second makes them, in chunks, as fast as each client takes them. So a slow client holds one
// chunk. If a compaction comes in between, and store::HeldHistory does not keep the revision, the
// stream ends with an error before the revision's last byte.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/encoded_message.h"
#include "server/watch/event_encoder.h"
#include "server/watch/watch.h"
#include "server/watch/watch_index.h"
#include "store/kv_store.h"

namespace raftkv::server {

class EventRereader;

// Describes the events of one revision for one kind of watch of some keys. It is immutable once a
// stream has it.
struct MeasuredEvents {
  // Stands for the events among the revision's changes [begin_sub, end_sub).
  struct Span {
    uint32_t begin_sub = 0;
    uint32_t end_sub = 0;
    size_t bytes = 0;
  };

  Span whole() const { return {fragments.front().begin_sub, fragments.back().end_sub, bytes}; }
  // Returns the most memory that one chunk takes.
  size_t ChunkBytesMax() const;

  std::shared_ptr<EventRereader> reader;
  int64_t revision = 0;
  WatchedKeys keys;
  WatchKind kind;
  std::vector<Span> fragments;
  size_t count = 0;
  size_t bytes = 0;
  size_t largest_bytes = 0;  // of one event
};

// Returns some of `events` as elements of WatchResponse.events.
std::shared_ptr<const DeferredBytes> DeferEvents(std::shared_ptr<const MeasuredEvents> events,
                                                 MeasuredEvents::Span span);

// Does the first reading.
class RevisionMeter {
 public:
  RevisionMeter(int64_t revision, size_t fragment_bytes, std::shared_ptr<EventRereader> reader)
      : revision_(revision), fragment_bytes_(fragment_bytes), reader_(std::move(reader)) {}

  // Measures the revision's changes at the front of `changes`, and returns the others.
  std::span<const store::Change> Add(std::span<const store::Change> changes,
                                     const WatchIndex& index);
  // Returns the events for a watch in that index, or null if it gets none.
  std::shared_ptr<const MeasuredEvents> For(const Watch& watch) const;

 private:
  using Kinds = std::vector<std::shared_ptr<MeasuredEvents>>;

  Kinds KindsOf(const Watchers& watchers) const;
  void Measure(const store::Change& change, MeasuredEvents* events) const;

  const int64_t revision_;
  const size_t fragment_bytes_;
  const std::shared_ptr<EventRereader> reader_;
  std::unordered_map<uint64_t, Kinds> measured_;  // by Watchers::number
};

// Does the second reading. It keeps the newest chunks, so that clients which read at about the same
// pace share the work. Thread-safe.
class EventRereader {
 public:
  explicit EventRereader(const store::KvStore* store) : store_(store) {}

  // Returns the first events among the changes [begin_sub, end_sub). Waits for the disk.
  StatusOr<DeferredBytes::Chunk> Read(const std::shared_ptr<const MeasuredEvents>& events,
                                      uint32_t begin_sub, uint32_t end_sub);
  // Returns how often Read was called.
  uint64_t reads() const { return reads_.load(); }

 private:
  struct Cached {
    std::weak_ptr<const MeasuredEvents> events;
    uint32_t begin_sub;
    uint32_t end_sub;
    DeferredBytes::Chunk chunk;
  };

  StatusOr<DeferredBytes::Chunk> ReadStore(const MeasuredEvents& events, uint32_t begin_sub,
                                           uint32_t end_sub) const;

  const store::KvStore* const store_;
  std::atomic<uint64_t> reads_{0};
  std::mutex mutex_;
  std::deque<Cached> cache_;
  size_t cache_bytes_ = 0;
};

}  // namespace raftkv::server
