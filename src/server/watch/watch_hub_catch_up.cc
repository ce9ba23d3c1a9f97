// The part of WatchHub that serves the watches that are behind, until they are live again.
#include <algorithm>
#include <ranges>
#include <unordered_set>
#include <utility>

#include "common/mutation.h"
#include "server/watch/watch_hub.h"
#include "store/mvcc/versions_ahead.h"

namespace raftkv::server {
namespace {

// Connections drop events without telling the hub, so it looks this often whether memory is free.
constexpr std::chrono::milliseconds kStarvedRetryInterval{50};
constexpr size_t kAheadBytesMax = 16 << 20;  // for both lanes that read ahead

}  // namespace

// Makes a watch live if it has missed nothing. Otherwise it waits for the pass of its lane.
void WatchHub::Resume(Watch* watch, Cause cause) {
  // Even if the changes are still in memory, the versions that they replaced are not.
  if (const int64_t compacted = store_->compact_revision(); watch->next < compacted) {
    if (Mutated(Mutation::kCompactionSkipped)) {
      watch->next = compacted;
    } else if (watch->next <= head_ &&
               (cause == Cause::kCreated || !held_history_->Find(watch->next))) {
      return CancelCompacted(watch, compacted);
    }
  }
  if (watch->next > head_) {
    if (watch == retrying_) retrying_ = nullptr;
    watch->place = Watch::Place::kLive;
    live_.Add(std::move(*std::exchange(watch->keys, nullptr)), watch);
    return;
  }
  if (cause == Cause::kNeedsStreaming) {
    watch->lane = kLargeLane;
  } else if (head_ - watch->next < options_.near_revisions_max) {
    watch->lane = cause == Cause::kNeedsDisk ? kReplacedLane : kNearLane;
  } else {
    watch->lane = cause == Cause::kCreated ? kResumingLane : kLaggingLane;
  }
  HistoryPass& pass = *passes_[watch->lane];
  pass.Add(watch);
  if (cause == Cause::kNeedsDisk || cause == Cause::kNeedsStreaming) pass.UseStoreUpTo(head_);
  if (watch->lane == kResumingLane) pass.Gather(now_, options_.gather_pause, options_.gather_max);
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

void WatchHub::HoldHistory() {
  is_holding_ = true;
  hold_used_ = now_;
}

// Revisions that the hub has not seen yet are always held, because only their events tell whether
// they are large. Older ones take disk space, so they go once no watch needs them, or none reads on.
void WatchHub::ReviewHeldHistory() {
  constexpr std::chrono::seconds kUnusedMax{5};
  const uint64_t rereads = rereader_->reads();
  if (std::exchange(rereads_seen_, rereads) != rereads || passes_[read_lane_]->is_reading()) {
    hold_used_ = now_;
  }
  // Streamed events share the rereader until they are sent.
  is_holding_ = (is_holding_ && stats().behind > 0) || rereader_.use_count() > 1;
  if (is_holding_ && now_ - hold_used_ < kUnusedMax) return held_history_->KeepAfter(0, now_);
  held_history_->KeepAfter(watches_ == 0 ? INT64_MAX : head_, now_);
}

void WatchHub::ResumeStarved() {
  const size_t small_max = options_.limits.stream_bytes_max;
  // A few in each turn, because the memory may be enough for only some.
  for (size_t resumed = 0; !starved_.empty() && resumed < small_max;) {
    const auto [bytes, watch] = *starved_.begin();
    if (bytes > small_max || !memory_.Fits(bytes, /*is_idle=*/true)) break;
    starved_.erase(starved_.begin());
    resumed += bytes;
    Resume(watch, Cause::kFellBehind);
  }

  // One large revision at a time, because it may be read from the store in vain if another takes
  // the memory first. All watches that wait for that revision share the try.
  auto large = starved_.lower_bound(small_max + 1);
  if (retrying_ != nullptr || large == starved_.end()) return;
  if (!memory_.Fits(large->first, /*is_idle=*/true)) return;
  retrying_ = large->second;
  const int64_t revision = retrying_->next;
  while (large != starved_.end()) {
    const auto entry = large++;
    if (entry->second->next != revision) continue;
    Resume(starved_.extract(entry).value().second, Cause::kFellBehind);
  }
}

// Takes one step in each pass that goes through memory, and in one of those that read the store.
void WatchHub::StepPasses() {
  for (const auto& pass : passes_) {
    if (pass->NextStep(now_) <= now_ && IsInMemory(*pass)) Replay(pass.get());
  }
  live_work_ = 0;
  if (stats().behind == 0) ahead_ = {};
  if (!passes_[read_lane_]->is_reading()) BeginRead();
}

bool WatchHub::IsInMemory(const HistoryPass& pass) const {
  const int64_t next = pass.NextRevision();
  if (pass.NeedsStore() || next < recent_first_) return false;
  const int64_t compacted = store_->compact_revision();
  return next > compacted || (next == compacted && !held_history_->Find(next));
}

void WatchHub::Replay(HistoryPass* pass) {
  pass->BeginStep(head_);
  const int64_t from = pass->NextRevision();
  // A pass must be faster than the live watches, or it would never reach them.
  const uint64_t work_max = options_.step_changes_max + live_work_;
  const uint64_t work_before = changes_replayed_ + events_;
  auto changes = std::ranges::partition_point(
      recent_, [from](const auto& recent) { return recent->last < from; });
  for (; changes != recent_.end(); ++changes) {
    const ChangeRun run = pass->GoThrough(*changes);
    Distribute({&run, 1}, run.owner->has_replaced, pass->index());
    changes_replayed_ += run.list.size();
    PlaceHeld();
    if (pass->index().empty() || changes_replayed_ + events_ - work_before >= work_max) break;
  }
  if (pass->IsAtEnd()) EndPass(pass);
}

// The lanes take turns, with one read at a time, so that the other reader thread stays free.
// Measuring a large revision gets few turns while others wait, because its reads are the slowest.
void WatchHub::BeginRead() {
  constexpr size_t kReadsPerLargeRead = 16;
  const auto wants_read = [this](const std::unique_ptr<HistoryPass>& pass) {
    return pass->NextStep(now_) <= now_ && !IsInMemory(*pass);
  };
  for (size_t i = 1; i <= kLanes; ++i) {
    const size_t lane = (read_lane_ + i) % kLanes;
    if (!wants_read(passes_[lane])) continue;
    if (lane == kLargeLane && reads_since_large_ < kReadsPerLargeRead &&
        std::ranges::count_if(passes_, wants_read) > 1) {
      continue;
    }
    reads_since_large_ = lane == kLargeLane ? 0 : reads_since_large_ + 1;
    HistoryPass& pass = *passes_[lane];
    read_lane_ = lane;
    pass.BeginStep(head_);
    store::HistoryRequest request =
        pass.BeginRead(options_.step_changes_max, options_.step_bytes_max);
    if (lane == kResumingLane || lane == kLaggingLane) {
      auto& ahead = ahead_[lane];
      if (ahead == nullptr)
        ahead =
            std::make_shared<store::VersionsAhead>(options_.memory->ForBuffer(kAheadBytesMax) / 2);
      request.ahead = ahead;
    }
    io_->ReadHistory(lane, std::move(request));
    return;
  }
}

void WatchHub::OnHistory(uint64_t read, StatusOr<store::KvStore::History> history) {
  HistoryPass& pass = *passes_[read];
  pass.EndRead();
  hold_used_ = now_;
  if (!history.ok()) {
    // The streams are listed first, because finishing one destroys its watches.
    const auto streams =
        pass.Joined() | std::views::transform(&Watch::stream) | std::ranges::to<std::vector>();
    for (WatchStream* stream : streams) {
      if (!stream->closed) Finish(stream, history.status());
    }
  } else if (history->changes == nullptr) {
    EndPass(&pass);  // Resume cancels the watches whose revisions are compacted
  } else {
    TakeRead(&pass, history->changes);
  }
}

void WatchHub::TakeRead(HistoryPass* pass, const std::shared_ptr<const store::Changes>& changes) {
  std::vector<ChangeRun> whole = pass->TakeRead(changes);
  if (pass->meter && !whole.empty()) {
    for (ChangeRun& run : whole) run.list = pass->meter->Add(run.list, pass->index());
    DeliverMeasured(pass);
  }
  Distribute(whole, changes->has_replaced, pass->index());
  PlaceHeld();
  if (pass->IsAtEnd()) return EndPass(pass);
  if (!pass->meter) {
    if (pass->unfinished_bytes() <= options_.memory->ForBuffer(options_.revision_bytes_max)) return;
    if (pass != passes_[kLargeLane].get()) return MoveToLargeLane(pass);
    pass->meter.emplace(pass->NextRevision(), options_.limits.fragment_bytes, rereader_);
  }
  for (const ChangeRun& run : pass->TakeUnfinished()) pass->meter->Add(run.list, pass->index());
}

// The watches that are concerned so far begin the revision again in a lane of their own. The pass
// then reads no values for them, and takes the watches of other keys past the revision quickly.
void WatchHub::MoveToLargeLane(HistoryPass* pass) {
  const int64_t revision = pass->NextRevision();
  std::unordered_set<const Watchers*> seen;
  const auto move_all = [&](const Watchers& watchers) {
    if (!seen.insert(&watchers).second) return;
    for (Watch* watch = watchers.first; watch != nullptr; watch = watch->next_alike) {
      if (watch->next > revision) continue;
      Hold({watch, revision,
            watch->stream->HasRoom() ? Held::Needs::kStreaming : Held::Needs::kRoom});
    }
  };
  for (const ChangeRun& run : pass->TakeUnfinished()) {
    for (const store::Change& change : run.list) pass->index().Match(change.version.key, move_all);
  }
  PlaceHeld();
}

// Room is checked for all watches first. Otherwise the first watch would fill its stream, and the
// revision would be measured again for each of the others.
void WatchHub::DeliverMeasured(HistoryPass* pass) {
  std::vector<std::pair<Watch*, std::shared_ptr<const MeasuredEvents>>> due;
  for (Watch* watch : pass->Joined()) {
    std::shared_ptr<const MeasuredEvents> events = pass->meter->For(*watch);
    if (events == nullptr) continue;
    if (watch->stream->HasRoom()) {
      due.emplace_back(watch, std::move(events));
    } else {
      Hold({watch, events->revision, Held::Needs::kRoom});
    }
  }
  pass->meter.reset();
  for (const auto& [watch, events] : due) {
    Touch(watch->stream);
    if (watch->stream->AddMeasured(*watch, events)) {
      watch->had_events = true;
      events_ += events->count;
    } else {
      Cancel(watch->stream, watch->id,
             "raftkv: the events of revision " + std::to_string(events->revision) +
                 " are too large for one gRPC message; watch with fragment, or without prev_kv");
    }
  }
}

void WatchHub::EndPass(HistoryPass* pass) {
  for (Watch* watch : pass->End()) Resume(watch, Cause::kFellBehind);
}

WatchHub::Clock::time_point WatchHub::NextStep() const {
  const bool lacks_memory = !starved_.empty() || !awaiting_chunk_memory_.empty();
  auto next = lacks_memory ? now_ + kStarvedRetryInterval : Clock::time_point::max();
  const bool is_reading = passes_[read_lane_]->is_reading();
  for (const auto& pass : passes_) {
    const Clock::time_point step = pass->NextStep(now_);
    if (step < next && (!is_reading || IsInMemory(*pass))) next = step;
  }
  return next;
}

}  // namespace raftkv::server
