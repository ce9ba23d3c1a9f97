#include "sim/judges/watcher.h"

#include <algorithm>
#include <utility>

#include "common/formats/message_text.h"
#include "sim/judges/checker.h"

namespace raftkv::sim {
namespace {

constexpr size_t kWatchesMax = 4;

bool Wants(const etcdserverpb::WatchCreateRequest& request, const KeyChange& change) {
  if (change.key < request.key()) return false;
  if (request.range_end().empty()
          ? change.key != request.key()
          : request.range_end() != std::string(1, '\0') && change.key >= request.range_end()) {
    return false;
  }
  const auto unwanted = change.value ? etcdserverpb::WatchCreateRequest::NOPUT
                                     : etcdserverpb::WatchCreateRequest::NODELETE;
  return std::ranges::find(request.filters(), unwanted) == request.filters().end();
}

}  // namespace

void WatchCounts::Add(const WatchCounts& other) {
  events += other.events;
  resumed += other.resumed;
  progress += other.progress;
  compacted += other.compacted;
}

void Watcher::Fail(const Watch& watch, const std::string& what) const {
  throw Violation("a watch of " + MessageText(watch.request) + ", served up to revision " +
                  std::to_string(watch.next - 1) + ": " + what);
}

// --- Requests ---------------------------------------------------------------------------------

Watcher::Watch Watcher::Choose() {
  Watch watch;
  etcdserverpb::WatchCreateRequest& request = watch.request;
  request.set_key("k" + std::to_string(rng_.Below(4)));
  if (rng_.Percent(50)) request.set_range_end(rng_.Percent(30) ? std::string(1, '\0') : "l");
  if (const uint64_t from = rng_.Below(10); from < 5) {
    // An old revision, which may be compacted, or one that is yet to come.
    const int64_t last = history_->revision() + (from == 0 ? 10 : 0);
    request.set_start_revision(1 + static_cast<int64_t>(rng_.Below(static_cast<uint64_t>(last))));
  }
  watch.next = request.start_revision();
  request.set_prev_kv(rng_.Percent(60));
  request.set_progress_notify(rng_.Percent(50));
  request.set_fragment(rng_.Percent(30));
  if (rng_.Percent(10)) request.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  if (rng_.Percent(10)) request.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  return watch;
}

etcdserverpb::WatchRequest Watcher::Create(Watch watch, int64_t revision) {
  watch.request.set_start_revision(watch.next);
  watch.asked_at = revision;
  watch.fragments.clear();
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = watch.request;
  asked_.push_back(std::move(watch));
  return request;
}

std::vector<etcdserverpb::WatchRequest> Watcher::OnConnected(int64_t revision) {
  std::vector<Watch> before;
  for (auto& [id, watch] : std::exchange(watches_, {})) before.push_back(std::move(watch));
  for (Watch& watch : std::exchange(asked_, {})) before.push_back(std::move(watch));
  leaving_.clear();
  if (before.empty()) before.push_back(Choose());
  std::vector<etcdserverpb::WatchRequest> requests;
  for (Watch& watch : before) {
    if (watch.next > 0) ++counts_->resumed;
    requests.push_back(Create(std::move(watch), revision));
  }
  return requests;
}

etcdserverpb::WatchRequest Watcher::Act(int64_t revision) {
  const uint64_t dice = rng_.Below(100);
  etcdserverpb::WatchRequest request;
  if (dice < 20 && watches_.size() + asked_.size() < kWatchesMax) return Create(Choose(), revision);
  if (dice < 35 && !watches_.empty()) {
    auto watch = std::next(watches_.begin(), static_cast<ptrdiff_t>(rng_.Below(watches_.size())));
    request.mutable_cancel_request()->set_watch_id(watch->first);
    leaving_.insert(watches_.extract(watch));
  } else if (dice < 80) {
    request.mutable_progress_request();
  }
  return request;
}

// --- Responses --------------------------------------------------------------------------------

std::vector<etcdserverpb::WatchRequest> Watcher::Take(const etcdserverpb::WatchResponse& response,
                                                      int64_t revision) {
  if (response.created()) {
    TakeCreated(response);
    return {};
  }
  const int64_t id = response.watch_id();
  if (id == -1) {
    ++counts_->progress;
    for (auto& [id_of_one, watch] : watches_) TakeProgress(&watch, response.header().revision());
    return {};
  }
  if (const auto leaving = leaving_.find(id); leaving != leaving_.end()) {
    if (response.canceled()) leaving_.erase(leaving);
    return {};
  }
  const auto it = watches_.find(id);
  if (it == watches_.end()) {
    throw Violation("a response for the watch " + std::to_string(id) +
                    ", which does not exist: " + MessageText(response));
  }
  Watch& watch = it->second;
  if (response.canceled()) {
    const int64_t compacted = response.compact_revision();
    if (watch.next >= compacted || compacted > history_->compacted()) {
      Fail(watch, "cancelled without need: " + MessageText(response));
    }
    ++counts_->compacted;
    Watch again = std::move(watch);
    watches_.erase(it);
    again.next = compacted;
    return {Create(std::move(again), revision)};
  }
  if (response.events().empty()) {
    ++counts_->progress;
    TakeProgress(&watch, response.header().revision());
    return {};
  }
  watch.fragments.insert(watch.fragments.end(), response.events().begin(), response.events().end());
  if (!response.fragment()) TakeEvents(&watch, response.header().revision());
  return {};
}

void Watcher::TakeCreated(const etcdserverpb::WatchResponse& response) {
  if (asked_.empty()) throw Violation("a watch was created that nobody had asked for");
  Watch watch = std::move(asked_.front());
  asked_.pop_front();
  if (response.canceled()) Fail(watch, "refused: " + response.cancel_reason());
  const int64_t now = response.header().revision();
  if (now < watch.asked_at) {
    Fail(watch, "created at revision " + std::to_string(now) + ", but the node was at " +
                    std::to_string(watch.asked_at) + " already");
  }
  if (watch.next == 0) watch.next = now + 1;
  const int64_t id = response.watch_id();
  if (leaving_.contains(id) || !watches_.try_emplace(id, std::move(watch)).second) {
    throw Violation("two watches have the id " + std::to_string(id));
  }
}

std::vector<const KeyChange*> Watcher::Wanted(const Watch& watch, int64_t revision) const {
  std::vector<const KeyChange*> wanted;
  for (const KeyChange& change : history_->At(revision)) {
    if (Wants(watch.request, change)) wanted.push_back(&change);
  }
  return wanted;
}

int64_t Watcher::NextWanted(const Watch& watch, int64_t last) const {
  for (int64_t revision = watch.next; revision <= last;
       revision = history_->NextChanged(revision + 1)) {
    if (!Wanted(watch, revision).empty()) return revision;
  }
  return 0;
}

void Watcher::TakeProgress(Watch* watch, int64_t revision) {
  if (revision > history_->revision()) Fail(*watch, "told of a revision that does not exist yet");
  if (const int64_t missing = NextWanted(*watch, revision); missing != 0) {
    Fail(*watch, "told that nothing is missing up to revision " + std::to_string(revision) +
                     ", but revision " + std::to_string(missing) + " is");
  }
  if (revision + 1 < watch->next) {
    Fail(*watch, "told of its progress up to revision " + std::to_string(revision) + " only");
  }
  watch->next = revision + 1;
}

// Each revision whole, once, in order, and none left out.
void Watcher::TakeEvents(Watch* watch, int64_t served_to) {
  const std::vector<mvccpb::Event> events = std::exchange(watch->fragments, {});
  for (size_t i = 0; i < events.size();) {
    const int64_t revision = events[i].kv().mod_revision();
    if (revision < watch->next) Fail(*watch, "revision " + std::to_string(revision) + " came late");
    const int64_t next = NextWanted(*watch, revision);
    if (next != revision) {
      Fail(*watch,
           "revision " + std::to_string(revision) + " came instead of " + std::to_string(next));
    }
    for (const KeyChange* change : Wanted(*watch, revision)) {
      if (i == events.size()) {
        Fail(*watch, "a part of revision " + std::to_string(revision) + " is missing");
      }
      CheckEvent(*watch, events[i++], *change);
    }
    watch->next = revision + 1;
  }
  TakeProgress(watch, served_to);
}

void Watcher::CheckEvent(const Watch& watch, const mvccpb::Event& event,
                         const KeyChange& change) const {
  ++counts_->events;
  mvccpb::Event expected;
  *expected.mutable_kv() = change.ToKeyValue();
  if (!change.value) expected.set_type(mvccpb::Event::DELETE);
  // Compaction may have removed it.
  const bool may_lack = change.revision <= history_->compacted() && !event.has_prev_kv();
  if (watch.request.prev_kv() && change.replaced != 0 && !may_lack) {
    *expected.mutable_prev_kv() = history_->Find(change.key, change.replaced)->ToKeyValue();
  }
  if (event.SerializeAsString() != expected.SerializeAsString()) {
    Fail(watch,
         "got the event " + MessageText(event) + ", by the log it is " + MessageText(expected));
  }
}

// As long as one of the watches has not begun, a stream does not hear of its progress.
bool Watcher::IsServed() const {
  const int64_t last = history_->revision();
  const bool all_begun = std::ranges::all_of(
      watches_, [last](const auto& watch) { return watch.second.next <= last + 1; });
  return asked_.empty() && std::ranges::all_of(watches_, [&](const auto& watch) {
           return all_begun ? watch.second.next == last + 1 : NextWanted(watch.second, last) == 0;
         });
}

std::string Watcher::ToString() const {
  std::string text = std::to_string(asked_.size()) + " watches are not created yet;";
  for (const auto& [id, watch] : watches_) {
    const int64_t missing = NextWanted(watch, history_->revision());
    if (missing != 0) {
      text +=
          " " + MessageText(watch.request) + " waits for revision " + std::to_string(missing) + ";";
    }
  }
  return text;
}

}  // namespace raftkv::sim
