// The part of WatchHub that gives changes to the watches that want them.
#include <algorithm>
#include <functional>
#include <utility>

#include "common/mutation.h"
#include "server/watch/watch_hub.h"

namespace raftkv::server {
namespace {

// Watches whose keys overlap share all pieces of a revision but those at the ends of their ranges.
constexpr size_t kEventPieceBytes = 64 << 10;

bool WantsAnyOf(const Watch& watch, std::span<const store::Change* const> changes) {
  return std::ranges::any_of(
      changes, [&watch](const store::Change* change) { return watch.kind.Wants(*change); });
}

bool Overlaps(const WatchedKeys& keys, const store::KeyBounds& bounds) {
  return keys.Contains(bounds.lowest) || (keys.key >= bounds.lowest && keys.key <= bounds.highest);
}

}  // namespace

void WatchHub::OnChanges(std::shared_ptr<const store::Changes> changes) {
  if (changes->last <= head_) return;  // from before the first watch
  if (!changes->complete) {
    const bool is_bounded = changes->bounds && changes->first <= head_ + 1;
    OnUnknownChanges(changes->last, is_bounded ? &*changes->bounds : nullptr);
    return;
  }
  if (changes->first > head_ + 1) OnUnknownChanges(changes->first - 1);
  // Watches may need longer for so many changes than a compaction needs to arrive.
  constexpr size_t kManyChanges = 4096;
  if (changes->list.size() >= kManyChanges) HoldHistory();
  const uint64_t events = events_;
  const ChangeRun run{changes, changes->list};
  Distribute({&run, 1}, changes->has_replaced, live_);
  live_work_ += run.list.size() + (events_ - events);
  head_ = changes->last;
  KeepRecent(std::move(changes));
  PlaceHeld();
}

// The live watches must read what happened, unless their keys are outside `bounds`. This is rare:
// a revision was large, a snapshot was installed, or the hub could not keep up.
void WatchHub::OnUnknownChanges(int64_t last, const store::KeyBounds* bounds) {
  const int64_t first = std::exchange(head_, last) + 1;
  recent_.clear();
  recent_bytes_ = 0;
  recent_first_ = last + 1;
  if (live_.empty() || Mutated(Mutation::kWatchSilent)) return;
  std::vector<Watch*> concerned;
  for (WatchStream* stream : Streams()) {
    for (auto& [id, watch] : stream->watches) {
      if (watch.place != Watch::Place::kLive || watch.next > last) continue;
      if (bounds != nullptr && !Overlaps(watch.watchers->keys(), *bounds)) continue;
      watch.keys = std::make_unique<WatchedKeys>(live_.Remove(&watch));
      if (!Mutated(Mutation::kEventsAgain)) watch.next = std::max(watch.next, first);
      concerned.push_back(&watch);
    }
  }
  if (!concerned.empty()) HoldHistory();
  for (Watch* watch : concerned) Resume(watch, Cause::kFellBehind);
}

void WatchHub::KeepRecent(std::shared_ptr<const store::Changes> changes) {
  recent_bytes_ += changes->bytes();
  recent_.push_back(std::move(changes));
  while (recent_bytes_ > options_.memory->ForBuffer(options_.recent_bytes_max)) {
    recent_bytes_ -= recent_.front()->bytes();
    recent_first_ = recent_.front()->last + 1;
    recent_.pop_front();
  }
}

// Revision by revision, since the events of one revision for one watch must arrive together.
void WatchHub::Distribute(std::span<const ChangeRun> runs, bool has_replaced,
                          const WatchIndex& index) {
  EventEncoder::Parts encoding;
  encoding.find_replaced = [this, has_replaced](const store::Change& change, const auto& use) {
    if (!has_replaced) {
      // A compaction may just have removed the version. A read of the held history still finds it.
      bool is_only_held = false;
      const auto use_unless_held = [&](const store::KeyVersion* version) {
        is_only_held =
            version == nullptr && held_history_->Find(change.version.mod.main).has_value();
        if (!is_only_held) use(version);
      };
      return io_->UseVersionInMemory(change.version.key, change.previous,
                                     std::cref(use_unless_held)) &&
             !is_only_held;
    }
    use(change.replaced ? &*change.replaced : nullptr);
    return true;
  };
  if (!has_replaced) encoding.bytes_max = options_.memory->ForBuffer(options_.revision_bytes_max);
  encoding.memory = &memory_;
  encoding.shared = &shared_pieces_;
  encoding.piece_bytes_max = std::min(kEventPieceBytes, options_.limits.fragment_bytes);
  for (const ChangeRun& run : runs) {
    for (const store::Change& change : run.list) {
      if (!watched_.empty() && watched_[0]->version.mod.main != change.version.mod.main)
        DeliverWatched(encoding);
      bool is_watched = false;
      index.Match(change.version.key, [&](const Watchers& watchers) {
        is_watched = true;
        if (std::exchange(watchers.matched_in, deliveries_) != deliveries_)
          matched_.push_back(&watchers);
      });
      if (is_watched) watched_.push_back(&change);
    }
  }
  DeliverWatched(encoding);
}

// Each range finds its changes when its turn comes. A list of all pairs of a range and a change could
// take far more memory than the ranges and the changes themselves.
void WatchHub::DeliverWatched(const EventEncoder::Parts& encoding) {
  const auto key_of = [](const store::Change* change) { return change->version.key; };
  const auto sub_of = [](const store::Change* change) { return change->version.mod.sub; };
  const bool is_in_key_order = std::ranges::is_sorted(watched_, {}, key_of);
  if (!is_in_key_order) std::ranges::sort(watched_, {}, key_of);
  std::ranges::sort(matched_, {}, &Watchers::number);
  for (const Watchers* const watchers : matched_) {
    const auto begin = std::ranges::lower_bound(watched_, *watchers->key, {}, key_of);
    const auto end = std::partition_point(begin, watched_.end(), [&](const store::Change* change) {
      return watchers->Contains(change->version.key);
    });
    if (is_in_key_order) {
      Deliver(*watchers, {begin, end}, encoding);
      continue;
    }
    changes_.assign(begin, end);
    std::ranges::sort(changes_, {}, sub_of);
    Deliver(*watchers, changes_, encoding);
  }
  watched_.clear();
  matched_.clear();
  ++deliveries_;
}

void WatchHub::Deliver(const Watchers& watchers, std::span<const store::Change* const> changes,
                       const EventEncoder::Parts& encoding) {
  const int64_t revision = changes.front()->version.mod.main;
  EventEncoder encoder(changes, encoding);
  for (Watch* watch = watchers.first; watch != nullptr; watch = watch->next_alike) {
    if (watch->held || watch->next > revision || !WantsAnyOf(*watch, changes)) continue;
    Offer(watch, revision, changes.size(), &encoder);
  }
}

void WatchHub::Offer(Watch* watch, int64_t revision, size_t changes, EventEncoder* encoder) {
  WatchStream* const stream = watch->stream;
  // Room is checked before encoding, because a full stream may watch thousands of ranges.
  if (!stream->HasRoom()) return Hold({watch, revision, Held::Needs::kRoom});
  EncodedEvents& events = encoder->For(watch->kind);
  if (events.needs_disk) return Hold({watch, revision, Held::Needs::kDisk});
  const size_t bytes = events.fresh_bytes + stream->OwnBytes(*watch, events);
  const EventMemory::Half half = memory_.HalfFor(bytes);
  if (events.is_too_large || !memory_.Fits(bytes, stream->IsIdle())) {
    // A small amount has a better chance once the stream is idle.
    const bool waits_for_stream = half == EventMemory::Half::kSmall && !stream->IsIdle();
    return Hold(
        {watch, revision, waits_for_stream ? Held::Needs::kRoom : Held::Needs::kMemory, bytes});
  }
  encoder->Keep(&events, half);
  stream->AddEvents(*watch, revision, events, half);
  if (watch == retrying_) retrying_ = nullptr;
  watch->had_events = true;
  events_ += changes;
  Touch(stream);
}

void WatchHub::Hold(const Held& held) {
  held.watch->held = true;
  held_.push_back(held);
}

// Takes the watches that could not be served out of their index.
void WatchHub::PlaceHeld() {
  for (const Held& held : std::exchange(held_, {})) {
    Watch* const watch = held.watch;
    if (watch->place == Watch::Place::kLive) {
      if (held.needs == Held::Needs::kDisk) HoldHistory();
      watch->keys = std::make_unique<WatchedKeys>(live_.Remove(watch));
    } else {
      passes_[watch->lane]->Remove(watch);
    }
    watch->held = false;
    watch->next = held.revision;
    if (held.needs == Held::Needs::kDisk) {
      Resume(watch, Cause::kNeedsDisk);
      continue;
    }
    if (watch == retrying_) retrying_ = nullptr;
    if (held.needs == Held::Needs::kStreaming) {
      Resume(watch, Cause::kNeedsStreaming);
    } else if (held.needs == Held::Needs::kMemory) {
      watch->place = Watch::Place::kStarved;
      watch->needed_bytes = held.bytes;
      starved_.emplace(held.bytes, watch);
    } else {
      watch->place = Watch::Place::kBlocked;
      watch->stream->blocked.push_back(watch);
      ++blocked_;
    }
  }
}

}  // namespace raftkv::server
