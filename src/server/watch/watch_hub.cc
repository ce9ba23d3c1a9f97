#include "server/watch/watch_hub.h"

#include <algorithm>
#include <ranges>

#include "common/etcd_errors.h"
#include "common/mutation.h"

namespace raftkv::server {
namespace {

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
  return watch.keys != nullptr ? *watch.keys : watch.watchers->keys();
}

}  // namespace

WatchHub::WatchHub(const WatchHubOptions& options, const store::KvStore* store, WatchIo* io,
                   Rng rng)
    : options_(options),
      store_(store),
      io_(io),
      rng_(rng),
      memory_(options.limits.events_bytes_max, options.limits.stream_bytes_max,
              options.limits.may_borrow),
      rereader_(std::make_shared<EventRereader>(store)),
      held_history_(store->held_history()),
      live_(rng_.Next()),
      head_(store->revision()),
      recent_first_(head_ + 1) {
  for (auto& pass : passes_) pass = std::make_unique<HistoryPass>(rng_.Next());
}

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

std::vector<WatchClient*> WatchHub::Clients() const {
  return Streams() | std::views::transform(&WatchStream::client) | std::ranges::to<std::vector>();
}

void WatchHub::Touch(WatchStream* stream) {
  if (!std::exchange(stream->touched, true)) touched_.push_back(stream);
}

void WatchHub::Open(WatchClient* client, bool requires_leader) {
  const Holder holder = client->holder();
  if (const Status room = room_.AddStream(holder); !room.ok()) return client->Finish(room);
  auto stream = std::make_unique<WatchStream>(++last_stream_, client, &options_.limits, &memory_);
  stream->holder = holder;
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
  if (stream->awaits_chunk_memory) std::erase(awaiting_chunk_memory_, stream);
  room_.RemoveStream(stream->holder);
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
  held_history_->KeepAfter(0, now_);  // until the end of the turn
  const int64_t revision = store_->revision();
  // Without watches the store has reported nothing.
  if (watches_ == 0 && revision > head_) OnUnknownChanges(revision);
  etcdserverpb::WatchResponse response;
  response.set_created(true);
  response.mutable_header()->set_revision(revision);

  WatchedKeys keys = WatchedKeys::Of(request.key(), request.range_end());
  const size_t key_bytes = keys.key.size() + keys.end.size();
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
  } else if (const Status room = room_.AddWatch(stream->holder, key_bytes); !room.ok()) {
    refusal = room.message();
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
  stream->client()->CountWatches(1);
  watch.key_bytes = static_cast<uint32_t>(key_bytes);
  watch.stream = stream;
  watch.id = id;
  watch.next = request.start_revision() > 0 ? request.start_revision() : revision + 1;
  watch.keys = std::make_unique<WatchedKeys>(std::move(keys));
  watch.kind.with_replaced = request.prev_kv();
  watch.wants_progress = request.progress_notify();
  watch.may_fragment = request.fragment();
  for (const int filter : request.filters()) {
    watch.kind.no_puts |= filter == etcdserverpb::WatchCreateRequest::NOPUT;
    watch.kind.no_deletes |= filter == etcdserverpb::WatchCreateRequest::NODELETE;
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
  Resume(&watch, Cause::kCreated);
}

void WatchHub::Cancel(WatchStream* stream, int64_t id, const std::string& reason) {
  const auto it = stream->watches.find(id);
  if (it == stream->watches.end()) return;
  Remove(&it->second);
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(store_->revision());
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
    case Watch::Place::kWaiting:
    case Watch::Place::kJoined:
      passes_[watch->lane]->Remove(watch);
      break;
    case Watch::Place::kBlocked:
      blocked_ -= std::erase(watch->stream->blocked, watch);
      break;
    case Watch::Place::kStarved:
      starved_.erase({watch->needed_bytes, watch});
      break;
  }
  Forget(watch);
}

void WatchHub::Forget(Watch* watch) {
  --watches_;
  watch->stream->client()->CountWatches(-1);
  room_.RemoveWatch(watch->stream->holder, watch->key_bytes);
  if (watch == retrying_) retrying_ = nullptr;
  auto node = std::exchange(watch->stream, nullptr)->watches.extract(watch->id);
  // It is still in an index only if the thread that reads the store is using that.
  if (watch->watchers != nullptr) passes_[watch->lane]->KeepUntilRead(std::move(node));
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
  response.mutable_header()->set_revision(Mutated(Mutation::kProgressAhead) ? store_->revision()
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

// --- Time -------------------------------------------------------------------------------------

void WatchHub::Work() {
  memory_.Resize(options_.memory->ForWatchEvents(options_.limits.events_bytes_max));
  while (!progress_.empty() && progress_.begin()->first <= now_) {
    WatchStream* const stream = progress_.extract(progress_.begin()).value().second;
    ReportProgress(stream);
    stream->progress_due = now_ + stream->progress_interval;
    progress_.emplace(stream->progress_due, stream);
  }
  // Resume touches no stream but that of its watch, so the list does not grow meanwhile.
  for (WatchStream* stream : touched_) {
    if (stream->blocked.empty() || !stream->IsDrained()) continue;
    blocked_ -= stream->blocked.size();
    for (Watch* watch : std::exchange(stream->blocked, {})) Resume(watch, Cause::kFellBehind);
  }
  ResumeStarved();
  StepPasses();
  while (!awaiting_chunk_memory_.empty() && !awaiting_chunk_memory_.front()->LacksChunkMemory()) {
    WatchStream* const stream = awaiting_chunk_memory_.front();
    awaiting_chunk_memory_.pop_front();
    stream->awaits_chunk_memory = false;
    SendAndRead(stream);
  }
  for (WatchStream* stream : touched_) {
    stream->touched = false;
    if (!stream->closed) SendAndRead(stream);
  }
  touched_.clear();
  closed_.clear();
  ReviewHeldHistory();
  if (watches_ == 0) io_->WantChanges(false);
}

void WatchHub::SendAndRead(WatchStream* stream) {
  if (!stream->LacksChunkMemory()) {
    stream->SendNext([this](auto* header) { io_->FillHeader(header); },
                     memory_.BacklogRoom() / streams_.size());
  } else if (!std::exchange(stream->awaits_chunk_memory, true)) {
    awaiting_chunk_memory_.push_back(stream);
  }
  stream->ReadNext();
}

WatchHub::Clock::time_point WatchHub::NextDeadline() const {
  return progress_.empty() ? NextStep() : std::min(NextStep(), progress_.begin()->first);
}

WatchStats WatchHub::stats() const {
  WatchStats stats;
  stats.streams = streams_.size();
  stats.watches = watches_;
  stats.behind = blocked_ + starved_.size() + awaiting_chunk_memory_.size();
  stats.events = events_;
  stats.refused = room_.refused();
  stats.event_bytes = memory_.bytes();
  stats.changes_replayed = changes_replayed_;
  for (const auto& pass : passes_) {
    stats.behind += pass->size();
    stats.event_bytes += pass->unfinished_bytes();
  }
  return stats;
}

}  // namespace raftkv::server
