#include "server/watch/history_pass.h"

#include <ranges>
#include <string_view>

namespace raftkv::server {
namespace {

size_t CountChangesBefore(std::span<const store::Change> list, int64_t revision) {
  const auto is_before = [=](const store::Change& change) {
    return change.version.mod.main < revision;
  };
  return static_cast<size_t>(std::ranges::partition_point(list, is_before) - list.begin());
}

}  // namespace

// --- Watches ----------------------------------------------------------------------------------

void HistoryPass::Add(Watch* watch) {
  if (size() == 0) {
    store_until_ = 0;
    if (!is_reading_) position_ = 0;
  }
  if (waiting_.empty()) gathering_since_.reset();
  watch->place = Watch::Place::kWaiting;
  waiting_.emplace(watch->next, watch);
}

void HistoryPass::Remove(Watch* watch) {
  if (watch->place == Watch::Place::kWaiting) {
    waiting_.erase({watch->next, watch});
    return;
  }
  joined_.erase({watch->next, watch});
  if (is_reading_) return;
  watch->keys = std::make_unique<WatchedKeys>(index_.Remove(watch));
  if (joined_.empty()) DropUnfinished();
}

std::vector<Watch*> HistoryPass::Joined() const {
  return joined_ | std::views::values | std::ranges::to<std::vector>();
}

void HistoryPass::Join(int64_t last) {
  auto next = waiting_.lower_bound(IsWithinRevision() ? position_ + 1 : position_);
  while (next != waiting_.end() && next->first <= last) {
    Watch* const watch = next->second;
    joined_.insert(waiting_.extract(next++));
    watch->place = Watch::Place::kJoined;
    index_.Add(std::move(*std::exchange(watch->keys, nullptr)), watch);
  }
}

// --- Planning ---------------------------------------------------------------------------------

void HistoryPass::Gather(Clock::time_point now, Clock::duration pause, Clock::duration longest) {
  if (!gathering_since_) gathering_since_ = now;
  begin_at_ = std::min(now + pause, *gathering_since_ + longest);
}

bool HistoryPass::IsUnderWay() const {
  if (!joined_.empty()) return true;
  if (position_ == 0) return false;
  const auto ahead = waiting_.lower_bound(position_);
  return ahead != waiting_.end() && ahead->first <= end_;
}

HistoryPass::Clock::time_point HistoryPass::NextStep(Clock::time_point now) const {
  if (is_reading_ || size() == 0) return Clock::time_point::max();
  return IsUnderWay() ? now : std::max(now, begin_at_);
}

// Revisions that no watch needs are skipped.
int64_t HistoryPass::NextRevision() const {
  if (!joined_.empty()) return position_;
  return (IsUnderWay() ? waiting_.lower_bound(position_) : waiting_.begin())->first;
}

// --- Steps ------------------------------------------------------------------------------------

void HistoryPass::BeginStep(int64_t newest_revision) {
  const bool is_first = !IsUnderWay();
  position_ = NextRevision();
  if (is_first) {
    end_ = newest_revision;
    gathering_since_.reset();
  }
  Join(position_);
}

ChangeRun HistoryPass::GoThrough(std::shared_ptr<const store::Changes> changes) {
  Join(changes->last);
  const std::span<const store::Change> list = changes->list;
  const size_t served = CountChangesBefore(list, position_);
  position_ = changes->last + 1;
  return {std::move(changes), list.subspan(served)};
}

store::HistoryRequest HistoryPass::BeginRead(size_t changes_max, size_t bytes_max) {
  // The index can't change during the read, so all watches that it may come to join now.
  Join(position_ + static_cast<int64_t>(changes_max));
  is_reading_ = true;
  store::HistoryRequest request;
  request.from = position_;
  request.from_sub = sub_;
  request.may_split_revision = true;
  request.may_use_held = true;
  request.entries_max = changes_max;
  request.bytes_max = bytes_max;
  request.wanted = [index = &index_](std::string_view key) {
    auto wanted = store::Wanted::kNothing;
    index->Match(key, [&](const Watchers& watchers) {
      wanted = std::max(wanted, watchers.want_replaced ? store::Wanted::kChangeAndReplaced
                                                       : store::Wanted::kChange);
    });
    return wanted;
  };
  return request;
}

void HistoryPass::EndRead() {
  is_reading_ = false;
  for (const WatchNode& watch : removed_) index_.Remove(&watch.mapped());
  removed_.clear();
  if (joined_.empty()) DropUnfinished();
}

std::vector<ChangeRun> HistoryPass::TakeRead(const std::shared_ptr<const store::Changes>& changes) {
  if (joined_.empty()) return {};
  const std::span<const store::Change> list = changes->list;
  const size_t in_whole = CountChangesBefore(list, changes->last + 1);
  std::vector<ChangeRun> whole;
  if (changes->last >= position_) {
    whole.swap(unfinished_);
    whole.push_back({changes, list.first(in_whole)});
    unfinished_bytes_ = 0;
    position_ = changes->last + 1;
  }
  sub_ = changes->next_sub;
  if (in_whole < list.size()) {
    unfinished_.push_back({changes, list.subspan(in_whole)});
    unfinished_bytes_ += changes->bytes();
  }
  return whole;
}

void HistoryPass::DropUnfinished() {
  sub_ = 0;
  meter.reset();
  unfinished_.clear();
  unfinished_bytes_ = 0;
}

std::vector<Watch*> HistoryPass::End() {
  std::vector<Watch*> watches = Joined();
  joined_.clear();
  for (Watch* watch : watches) {
    watch->keys = std::make_unique<WatchedKeys>(index_.Remove(watch));
    watch->next = std::max(watch->next, position_);
  }
  position_ = 0;
  DropUnfinished();
  return watches;
}

}  // namespace raftkv::server
