#include "server/watch/large_revision.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/message_reader.h"

namespace raftkv::server {
namespace {

// A chunk ends with the event that reaches this size.
constexpr size_t kEventChunkBytes = 64 << 10;

const store::KeyVersion* ReplacedFor(WatchKind kind, const store::Change& change) {
  return kind.with_replaced && change.replaced ? &*change.replaced : nullptr;
}

class DeferredEvents final : public DeferredBytes {
 public:
  DeferredEvents(std::shared_ptr<const MeasuredEvents> events, MeasuredEvents::Span span)
      : events_(std::move(events)), span_(span) {}

  size_t size() const override { return span_.bytes; }
  StatusOr<Chunk> Read(uint64_t position) const override {
    const uint32_t begin_sub = std::max(span_.begin_sub, static_cast<uint32_t>(position));
    return events_->reader->Read(events_, begin_sub, span_.end_sub);
  }

 private:
  const std::shared_ptr<const MeasuredEvents> events_;
  const MeasuredEvents::Span span_;
};

}  // namespace

size_t MeasuredEvents::ChunkBytesMax() const {
  return std::min(bytes, kEventChunkBytes + largest_bytes);
}

std::shared_ptr<const DeferredBytes> DeferEvents(std::shared_ptr<const MeasuredEvents> events,
                                                 MeasuredEvents::Span span) {
  return std::make_shared<DeferredEvents>(std::move(events), span);
}

// --- The first reading ------------------------------------------------------------------------

std::span<const store::Change> RevisionMeter::Add(std::span<const store::Change> changes,
                                                  const WatchIndex& index) {
  while (!changes.empty() && changes.front().version.mod.main == revision_) {
    index.Match(changes.front().version.key, [&](const Watchers& watchers) {
      const auto [entry, is_new] = measured_.try_emplace(watchers.number);
      if (is_new) entry->second = KindsOf(watchers);
      for (const auto& events : entry->second) Measure(changes.front(), events.get());
    });
    changes = changes.subspan(1);
  }
  return changes;
}

// No kind is added later, because a watch that needs this revision can't join a pass within it.
RevisionMeter::Kinds RevisionMeter::KindsOf(const Watchers& watchers) const {
  Kinds kinds;
  for (const Watch* watch = watchers.first; watch != nullptr; watch = watch->next_alike) {
    const WatchKind kind = watch->kind;
    if (watch->next > revision_ || std::ranges::count(kinds, kind, &MeasuredEvents::kind) > 0)
      continue;
    MeasuredEvents& events = *kinds.emplace_back(std::make_shared<MeasuredEvents>());
    events.reader = reader_;
    events.revision = revision_;
    events.keys = watchers.keys();
    events.kind = kind;
  }
  return kinds;
}

void RevisionMeter::Measure(const store::Change& change, MeasuredEvents* events) const {
  if (!events->kind.Wants(change)) return;
  const size_t bytes = EncodedEventBytes(change, ReplacedFor(events->kind, change));
  const uint32_t sub = change.version.mod.sub;
  if (events->fragments.empty() || events->fragments.back().bytes + bytes > fragment_bytes_)
    events->fragments.push_back({.begin_sub = sub});
  events->fragments.back().end_sub = sub + 1;
  events->fragments.back().bytes += bytes;
  ++events->count;
  events->bytes += bytes;
  events->largest_bytes = std::max(events->largest_bytes, bytes);
}

std::shared_ptr<const MeasuredEvents> RevisionMeter::For(const Watch& watch) const {
  const auto entry = measured_.find(watch.watchers->number);
  if (watch.next > revision_ || entry == measured_.end()) return nullptr;
  const auto events = std::ranges::find(entry->second, watch.kind, &MeasuredEvents::kind);
  RAFTKV_CHECK(events != entry->second.end(), "a watch has joined a pass within its revision");
  return (*events)->count > 0 ? *events : nullptr;
}

// --- The second reading -----------------------------------------------------------------------

StatusOr<DeferredBytes::Chunk> EventRereader::Read(
    const std::shared_ptr<const MeasuredEvents>& events, uint32_t begin_sub, uint32_t end_sub) {
  constexpr size_t kCacheBytesMax = 2 << 20;
  constexpr size_t kCacheChunksMax = 256;
  ++reads_;
  std::unique_lock lock(mutex_);
  for (const Cached& cached : cache_) {
    if (cached.begin_sub == begin_sub && cached.end_sub == end_sub &&
        cached.events.lock() == events)
      return cached.chunk;
  }
  lock.unlock();
  RAFTKV_ASSIGN_OR_RETURN(DeferredBytes::Chunk chunk, ReadStore(*events, begin_sub, end_sub));
  lock.lock();
  cache_.push_back({events, begin_sub, end_sub, chunk});
  cache_bytes_ += chunk.bytes->size();
  while (cache_bytes_ > kCacheBytesMax || cache_.size() > kCacheChunksMax) {
    cache_bytes_ -= cache_.front().chunk.bytes->size();
    cache_.pop_front();
  }
  return chunk;
}

// A compaction at this very revision removes only the replaced versions. The events then come out
// shorter than they were measured, which MessageReader notices.
StatusOr<DeferredBytes::Chunk> EventRereader::ReadStore(const MeasuredEvents& events,
                                                        uint32_t begin_sub,
                                                        uint32_t end_sub) const {
  store::HistoryRequest request;
  request.from = events.revision;
  request.from_sub = begin_sub;
  request.may_split_revision = true;
  request.may_use_held = true;
  request.bytes_max = kEventChunkBytes;
  request.wanted = [&events](std::string_view key) {
    if (!events.keys.Contains(key)) return store::Wanted::kNothing;
    return events.kind.with_replaced ? store::Wanted::kChangeAndReplaced : store::Wanted::kChange;
  };
  std::string bytes;
  while (bytes.empty() && request.from_sub < end_sub) {
    request.entries_max = end_sub - request.from_sub;
    RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::History history, store_->ReadHistory(request));
    if (history.changes == nullptr) return ErrCompactedWhileSent();
    const store::Changes& changes = *history.changes;
    for (const store::Change& change : changes.list) {
      const store::Revision at = change.version.mod;
      if (at.main == events.revision && at.sub < end_sub && events.kind.Wants(change))
        AppendEvent(change, ReplacedFor(events.kind, change), &bytes);
    }
    const bool is_within = changes.last < events.revision && changes.next_sub != 0;
    request.from_sub = is_within ? changes.next_sub : end_sub;
  }
  bytes.shrink_to_fit();
  return DeferredBytes::Chunk{std::make_shared<const std::string>(std::move(bytes)),
                              request.from_sub < end_sub ? request.from_sub : 0};
}

}  // namespace raftkv::server
