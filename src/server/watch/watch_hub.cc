#include "server/watch/watch_hub.h"

#include <algorithm>
#include <iterator>

#include "common/etcd_errors.h"
#include "common/mutation.h"

namespace raftkv::server {

// Past changes that are being read for some watches.
struct HistoryRead {
  explicit HistoryRead(uint64_t seed) : index(seed) {}

  WatchIndex index;
  std::vector<Watch*> watches;
  // Watches that were cancelled meanwhile. The index still points to them.
  std::vector<std::unordered_map<int64_t, Watch>::node_type> removed;
};

namespace {

// Every so many bytes of a watch's keys count as one more watch.
constexpr size_t kKeyBytesPerWatch = 512;

bool WantsAnyOf(const Watch& watch, std::span<const store::Change* const> changes) {
  return std::ranges::any_of(changes, [&watch](const store::Change* change) {
    return watch.Wants(change->version.tombstone);
  });
}

// Returns an error as Go's gRPC prints it. Clients recognize refused watches by this text.
std::string AsGoPrints(const Status& status) {
  const char* code = "Unknown";
  if (status.code() == Code::kPermissionDenied) code = "PermissionDenied";
  if (status.code() == Code::kUnauthenticated) code = "Unauthenticated";
  if (status.code() == Code::kInvalidArgument) code = "InvalidArgument";
  if (status.code() == Code::kUnavailable) code = "Unavailable";
  return std::string("rpc error: code = ") + code + " desc = " + status.message();
}

// Returns the keys of a watch, wherever it is.
WatchedKeys KeysOfWatch(const Watch& watch) {
  if (watch.keys != nullptr) return *watch.keys;
  if (watch.watchers->range != nullptr) return *watch.watchers->range;
  return {*watch.watchers->key, "", WatchedKeys::Kind::kOne};
}

}  // namespace

WatchHub::WatchHub(const WatchHubOptions& options, int64_t revision, WatchIo* io, Rng rng)
    : options_(options),
      io_(io),
      rng_(rng),
      live_(rng_.Next()),
      head_(revision),
      recent_first_(revision + 1) {}

WatchHub::~WatchHub() = default;

// --- Streams ----------------------------------------------------------------------------------

WatchStream* WatchHub::Find(WatchClient* client) {
  const auto it = streams_.find(client);
  return it == streams_.end() ? nullptr : it->second.get();
}

// Returns all streams, in the order in which they were opened.
std::vector<WatchStream*> WatchHub::Streams() const {
  std::vector<WatchStream*> streams;
  streams.reserve(streams_.size());
  for (const auto& [client, stream] : streams_) streams.push_back(stream.get());
  std::ranges::sort(streams, {}, &WatchStream::number);
  return streams;
}

void WatchHub::Touch(WatchStream* stream) {
  if (!std::exchange(stream->touched, true)) touched_.push_back(stream);
}

void WatchHub::Open(WatchClient* client, bool requires_leader) {
  auto stream = std::make_unique<WatchStream>(++last_stream_, client, &options_.limits, &memory_);
  stream->requires_leader = requires_leader;
  Touch(stream.get());
  streams_[client] = std::move(stream);
}

void WatchHub::OnRequest(WatchClient* client, const etcdserverpb::WatchRequest& request,
                         const Status& refused) {
  WatchStream* const stream = Find(client);
  if (stream == nullptr) return;
  stream->OnRequest();
  Touch(stream);
  if (request.has_create_request()) {
    Create(stream, request.create_request(), refused);
  } else if (request.has_cancel_request()) {
    Cancel(stream, request.cancel_request().watch_id());
  } else if (request.has_progress_request()) {
    AnswerProgress(stream);
  }
}

void WatchHub::OnWritten(WatchClient* client) {
  WatchStream* const stream = Find(client);
  if (stream == nullptr) return;
  stream->OnWritten();
  Touch(stream);
}

void WatchHub::Finish(WatchStream* stream, const Status& status) {
  progress_.erase({stream->progress_due, stream});
  blocked_ -= stream->blocked.size();
  stream->blocked.clear();
  while (!stream->watches.empty()) Remove(&stream->watches.begin()->second);
  stream->closed = true;
  stream->client()->Finish(status);
  closed_.push_back(std::move(streams_.extract(stream->client()).mapped()));
}

void WatchHub::Close(WatchClient* client, const Status& status) {
  if (WatchStream* const stream = Find(client)) Finish(stream, status);
}

void WatchHub::CloseAll(const Status& status) {
  for (WatchStream* stream : Streams()) Finish(stream, status);
}

void WatchHub::CloseThoseThatRequireLeader(const Status& status) {
  for (WatchStream* stream : Streams()) {
    if (stream->requires_leader) Finish(stream, status);
  }
}

// --- Requests ---------------------------------------------------------------------------------

void WatchHub::Create(WatchStream* stream, const etcdserverpb::WatchCreateRequest& request,
                      const Status& refused) {
  // First, so that every later revision comes with its changes.
  io_->WantChanges(true);
  const int64_t revision = io_->Revision();
  // Without watches the store has reported nothing.
  if (watches_ == 0 && revision > head_) OnUnknownChanges(revision);
  etcdserverpb::WatchResponse response;
  response.set_created(true);
  response.mutable_header()->set_revision(revision);

  WatchedKeys keys = WatchedKeys::Of(request.key(), request.range_end());
  const auto weight =
      static_cast<uint32_t>(1 + (keys.key.size() + keys.end.size()) / kKeyBytesPerWatch);
  std::string refusal;
  if (!refused.ok()) {
    refusal = AsGoPrints(refused);
  } else if (keys.empty()) {
    refusal = "mvcc: watcher range is empty";
  } else if (request.start_revision() < 0) {
    refusal = ErrCompacted().message();
  } else if (request.watch_id() == -1 ||
             (request.watch_id() != 0 && stream->watches.contains(request.watch_id()))) {
    // Clients take -1 for a refusal, so no watch can have it.
    refusal = "mvcc: duplicate watch ID provided on the WatchStream";
  } else if (weight_ + weight > options_.watches_max) {
    refusal = "raftkv: this node has too many watches; use another node, or raise --max-watches";
  }
  if (!refusal.empty()) {
    response.set_canceled(true);
    response.set_watch_id(-1);
    response.set_cancel_reason(refusal);
    stream->Answer(std::move(response));
    return;
  }

  int64_t id = request.watch_id();
  if (id == 0) {
    while (stream->watches.contains(stream->next_id)) ++stream->next_id;
    id = stream->next_id++;
  }
  Watch& watch = stream->watches[id];
  ++watches_;
  weight_ += weight;
  watch.weight = weight;
  watch.stream = stream;
  watch.id = id;
  watch.next = request.start_revision() > 0 ? request.start_revision() : revision + 1;
  watch.keys = std::make_unique<WatchedKeys>(std::move(keys));
  watch.wants_replaced = request.prev_kv();
  watch.wants_progress = request.progress_notify();
  watch.may_fragment = request.fragment();
  for (const int filter : request.filters()) {
    watch.no_puts |= filter == etcdserverpb::WatchCreateRequest::NOPUT;
    watch.no_deletes |= filter == etcdserverpb::WatchCreateRequest::NODELETE;
  }
  if (watch.wants_progress && stream->progress_interval.count() == 0) {
    const auto interval = options_.progress_interval;
    const auto extra = static_cast<uint64_t>(interval.count() / 10);
    stream->progress_interval = interval + std::chrono::milliseconds(rng_.Below(extra + 1));
    stream->progress_due = now_ + stream->progress_interval;
    progress_.emplace(stream->progress_due, stream);
  }
  response.set_watch_id(id);
  stream->Answer(std::move(response));
  Resume({&watch});
}

void WatchHub::Cancel(WatchStream* stream, int64_t id, const std::string& reason) {
  const auto it = stream->watches.find(id);
  if (it == stream->watches.end()) return;
  Remove(&it->second);
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(io_->Revision());
  response.set_watch_id(id);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  stream->Answer(std::move(response));
}

void WatchHub::CancelForbidden(WatchClient* client,
                               const std::function<bool(const WatchedKeys&)>& may_watch,
                               const Status& refusal) {
  WatchStream* const stream = Find(client);
  if (stream == nullptr) return;
  std::vector<int64_t> forbidden;
  for (const auto& [id, watch] : stream->watches) {
    if (!may_watch(KeysOfWatch(watch))) forbidden.push_back(id);
  }
  for (const int64_t id : forbidden) Cancel(stream, id, AsGoPrints(refusal));
  Touch(stream);
}

void WatchHub::Remove(Watch* watch) {
  switch (watch->place) {
    case Watch::Place::kLive:
      live_.Remove(watch);
      break;
    case Watch::Place::kBehind:
      behind_.erase({watch->next, watch});
      break;
    case Watch::Place::kBlocked:
      blocked_ -= std::erase(watch->stream->blocked, watch);
      break;
    case Watch::Place::kReading: {
      // The thread that reads is using the index that the watch is in.
      HistoryRead* const read = watch->read;
      weight_ -= watch->weight;
      auto node = std::exchange(watch->stream, nullptr)->watches.extract(watch->id);
      read->removed.push_back(std::move(node));
      --watches_;
      return;
    }
  }
  Forget(watch);
}

void WatchHub::Forget(Watch* watch) {
  --watches_;
  weight_ -= watch->weight;
  watch->stream->watches.erase(watch->id);
}

// --- Progress ---------------------------------------------------------------------------------

bool WatchHub::IsServed(const Watch& watch) const {
  return watch.place == Watch::Place::kLive && watch.next <= head_ + 1;
}

// As etcd does, a stream with a watch that is behind gets no answer: clients ask again.
void WatchHub::AnswerProgress(WatchStream* stream) {
  const auto served = [this](const auto& entry) { return IsServed(entry.second); };
  if (stream->watches.empty() || !std::ranges::all_of(stream->watches, served)) return;
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(Mutated(Mutation::kProgressAhead) ? io_->Revision()
                                                                            : head_);
  response.set_watch_id(-1);
  stream->Answer(std::move(response));
}

void WatchHub::ReportProgress(WatchStream* stream) {
  // Reports that pile up for a slow client would delay its events.
  if (stream->HasUnsentAnswers()) return;
  for (auto& [id, watch] : stream->watches) {
    const bool quiet = !watch.had_events;
    watch.had_events = false;
    if (!watch.wants_progress || !quiet || !IsServed(watch)) continue;
    etcdserverpb::WatchResponse response;
    response.mutable_header()->set_revision(head_);
    response.set_watch_id(id);
    stream->Answer(std::move(response));
  }
  Touch(stream);
}

// --- Events -----------------------------------------------------------------------------------

void WatchHub::OnChanges(std::shared_ptr<const store::Changes> changes) {
  if (changes->last <= head_) return;  // from before the first watch
  if (!changes->complete) {
    OnUnknownChanges(changes->last);
    return;
  }
  if (changes->first > head_ + 1) OnUnknownChanges(changes->first - 1);
  Distribute(*changes, live_);
  head_ = changes->last;
  KeepRecent(std::move(changes));
  PlaceHeld(&live_);
}

// The live watches must read what happened. This is rare: a snapshot was installed, or the hub could
// not keep up.
void WatchHub::OnUnknownChanges(int64_t last) {
  const int64_t first = std::exchange(head_, last) + 1;
  recent_.clear();
  recent_bytes_ = 0;
  recent_first_ = last + 1;
  if (live_.empty() || Mutated(Mutation::kWatchSilent)) return;
  std::vector<Watch*> concerned;
  for (WatchStream* stream : Streams()) {
    for (auto& [id, watch] : stream->watches) {
      if (watch.place != Watch::Place::kLive || watch.next > last) continue;
      watch.keys = std::make_unique<WatchedKeys>(live_.Remove(&watch));
      if (!Mutated(Mutation::kEventsAgain)) watch.next = std::max(watch.next, first);
      concerned.push_back(&watch);
    }
  }
  Resume(concerned);
}

void WatchHub::KeepRecent(std::shared_ptr<const store::Changes> changes) {
  recent_bytes_ += changes->bytes();
  recent_.push_back(std::move(changes));
  while (recent_bytes_ > options_.recent_bytes_max) {
    recent_bytes_ -= recent_.front()->bytes();
    recent_first_ = recent_.front()->last + 1;
    recent_.pop_front();
  }
}

// Revision by revision, since the events of one revision for one watch must arrive together.
void WatchHub::Distribute(const store::Changes& changes, const WatchIndex& index) {
  const EventEncoder::FindReplaced find_replaced =
      [&](const store::Change& change, const std::function<void(const store::KeyVersion*)>& use) {
        if (!changes.has_replaced) {
          return io_->UseVersionInMemory(change.version.key, change.previous, use);
        }
        use(change.replaced ? &*change.replaced : nullptr);
        return true;
      };
  for (auto change = changes.list.begin(); change != changes.list.end();) {
    const int64_t revision = change->version.mod.main;
    matches_.clear();
    for (; change != changes.list.end() && change->version.mod.main == revision; ++change) {
      index.Match(change->version.key, [&](const Watchers& watchers) {
        matches_.push_back({&watchers, &*change});
      });
    }
    std::ranges::stable_sort(matches_, {},
                             [](const Match& match) { return match.watchers->number; });
    for (size_t begin = 0; begin < matches_.size();) {
      const Watchers* const watchers = matches_[begin].watchers;
      changes_.clear();
      for (; begin < matches_.size() && matches_[begin].watchers == watchers; ++begin) {
        changes_.push_back(matches_[begin].change);
      }
      Deliver(*watchers, changes_, find_replaced);
    }
  }
}

void WatchHub::Deliver(const Watchers& watchers, std::span<const store::Change* const> changes,
                       const EventEncoder::FindReplaced& find_replaced) {
  const int64_t revision = changes.front()->version.mod.main;
  EventEncoder encoder(changes, find_replaced, &memory_);
  for (Watch* watch = watchers.first; watch != nullptr; watch = watch->next_alike) {
    if (watch->stream == nullptr || watch->held || watch->next > revision) continue;
    if (!WantsAnyOf(*watch, changes)) continue;
    // Room is checked before encoding, because a full stream may watch thousands of ranges.
    if (!watch->stream->HasRoom()) {
      Hold(watch, revision, /*needs_disk=*/false);
      continue;
    }
    bool missed = false;
    const SharedEvents& events = encoder.For(*watch, &missed);
    if (missed) {
      Hold(watch, revision, /*needs_disk=*/true);
    } else {
      watch->stream->AddEvents(*watch, revision, events);
      watch->had_events = true;
      events_ += changes.size();
      Touch(watch->stream);
    }
  }
}

void WatchHub::Hold(Watch* watch, int64_t revision, bool needs_disk) {
  watch->held = true;
  watch->next = revision;
  watch->needs_disk = needs_disk;
  held_.push_back(watch);
}

// Takes the watches that could not be served out of `index`, where they are.
void WatchHub::PlaceHeld(WatchIndex* index) {
  for (Watch* watch : std::exchange(held_, {})) {
    watch->held = false;
    watch->keys = std::make_unique<WatchedKeys>(index->Remove(watch));
    if (watch->needs_disk) {
      WaitForRead(watch);
      continue;
    }
    watch->place = Watch::Place::kBlocked;
    watch->stream->blocked.push_back(watch);
    ++blocked_;
  }
}

// --- Watches that are behind ------------------------------------------------------------------

void WatchHub::MakeLive(Watch* watch) {
  watch->place = Watch::Place::kLive;
  live_.Add(std::move(*std::exchange(watch->keys, nullptr)), watch);
}

void WatchHub::WaitForRead(Watch* watch) {
  watch->place = Watch::Place::kBehind;
  behind_.emplace(watch->next, watch);
}

// Makes watches live that have missed nothing, or only what the recent changes hold. The others
// wait for a read.
void WatchHub::Resume(const std::vector<Watch*>& watches) {
  WatchIndex index(rng_.Next());
  std::vector<Watch*> joining;
  // What is compacted may still be in memory, but not the versions that it replaced.
  const int64_t remembered = std::max(recent_first_, io_->CompactRevision());
  int64_t first = head_ + 1;
  for (Watch* watch : watches) {
    if (watch->next > head_) {
      MakeLive(watch);
    } else if (watch->needs_disk || watch->next < remembered) {
      WaitForRead(watch);
    } else {
      first = std::min(first, watch->next);
      index.Add(std::move(*std::exchange(watch->keys, nullptr)), watch);
      joining.push_back(watch);
    }
  }
  if (joining.empty()) return;
  const auto begin = std::ranges::partition_point(
      recent_, [first](const auto& changes) { return changes->last < first; });
  for (auto changes = begin; changes != recent_.end(); ++changes) Distribute(**changes, index);
  for (Watch* watch : joining) {
    if (watch->held) continue;
    watch->keys = std::make_unique<WatchedKeys>(index.Remove(watch));
    watch->next = head_ + 1;
    MakeLive(watch);
  }
  PlaceHeld(&index);
}

void WatchHub::BeginReads() {
  while (!behind_.empty() && reads_.size() < options_.reads_max) {
    auto read = std::make_unique<HistoryRead>(rng_.Next());
    store::HistoryRequest request;
    request.from = behind_.begin()->first;
    // One read serves all watches that it may come to, since it goes through every change.
    const int64_t end = request.from + static_cast<int64_t>(request.entries_max);
    while (!behind_.empty() && behind_.begin()->first < end &&
           read->watches.size() < options_.read_watches_max) {
      Watch* const watch = behind_.extract(behind_.begin()).value().second;
      watch->place = Watch::Place::kReading;
      watch->read = read.get();
      read->index.Add(std::move(*std::exchange(watch->keys, nullptr)), watch);
      read->watches.push_back(watch);
    }
    request.wanted = [index = &read->index](std::string_view key) {
      auto wanted = store::Wanted::kNothing;
      index->Match(key, [&](const Watchers& watchers) {
        wanted = std::max(wanted, watchers.want_replaced ? store::Wanted::kChangeAndReplaced
                                                         : store::Wanted::kChange);
      });
      return wanted;
    };
    const uint64_t id = next_read_++;
    reads_[id] = std::move(read);
    io_->ReadHistory(id, std::move(request));
  }
}

void WatchHub::OnHistory(uint64_t id, StatusOr<store::KvStore::History> history) {
  const std::unique_ptr<HistoryRead> read = std::move(reads_.extract(id).mapped());
  if (!history.ok()) {
    for (Watch* watch : read->watches) {
      if (watch->stream != nullptr) Finish(watch->stream, history.status());
    }
    return;
  }
  if (history->changes != nullptr) Distribute(*history->changes, read->index);
  std::vector<Watch*> served;
  for (Watch* watch : read->watches) {
    if (watch->stream == nullptr || watch->held) continue;
    watch->keys = std::make_unique<WatchedKeys>(read->index.Remove(watch));
    if (watch->next < history->compacted && Mutated(Mutation::kCompactionSkipped)) {
      watch->next = history->compacted;
    } else if (watch->next < history->compacted) {
      CancelCompacted(watch, history->compacted);
      continue;
    }
    if (history->changes != nullptr) {
      watch->next = std::max(watch->next, history->changes->last + 1);
      watch->needs_disk = false;
    }
    served.push_back(watch);
  }
  PlaceHeld(&read->index);
  Resume(served);
}

void WatchHub::CancelCompacted(Watch* watch, int64_t compact_revision) {
  etcdserverpb::WatchResponse response;
  response.set_watch_id(watch->id);
  response.set_canceled(true);
  response.set_compact_revision(compact_revision);
  watch->stream->Answer(std::move(response));
  Touch(watch->stream);
  Forget(watch);
}

// --- Time -------------------------------------------------------------------------------------

void WatchHub::Work() {
  while (!progress_.empty() && progress_.begin()->first <= now_) {
    WatchStream* const stream = progress_.extract(progress_.begin()).value().second;
    ReportProgress(stream);
    stream->progress_due = now_ + stream->progress_interval;
    progress_.emplace(stream->progress_due, stream);
  }
  // Streams may be touched again meanwhile.
  for (size_t i = 0; i < touched_.size(); ++i) {
    WatchStream* const stream = touched_[i];
    stream->touched = false;
    if (stream->closed) continue;
    if (!stream->blocked.empty() && stream->IsDrained()) {
      blocked_ -= stream->blocked.size();
      Resume(std::exchange(stream->blocked, {}));
    }
    stream->SendNext([this](auto* header) { io_->FillHeader(header); });
    stream->ReadNext();
  }
  touched_.clear();
  closed_.clear();
  BeginReads();
  if (watches_ == 0) io_->WantChanges(false);
}

WatchHub::Clock::time_point WatchHub::NextDeadline() const {
  return progress_.empty() ? Clock::time_point::max() : progress_.begin()->first;
}

WatchStats WatchHub::stats() const {
  size_t behind = behind_.size() + blocked_;
  for (const auto& [id, read] : reads_) behind += read->watches.size();
  return {streams_.size(), watches_, behind, events_, memory_.bytes()};
}

}  // namespace raftkv::server
