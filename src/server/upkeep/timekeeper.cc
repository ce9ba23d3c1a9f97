#include "server/upkeep/timekeeper.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

namespace raftkv::server {
namespace {

constexpr auto kTellEvery = std::chrono::seconds(1);
constexpr auto kReadingLife = std::chrono::seconds(3);
// How long a new leader waits to hear all voters.
constexpr auto kListenTime = std::chrono::milliseconds(500);

// Other members' readings arrive late, so they settle only the second, and only if they persist.
constexpr int64_t kAgreesWithinMs = 1000;
constexpr int64_t kOwnToleranceMs = 50;
constexpr int64_t kOthersToleranceMs = 1500;
constexpr auto kOwnPatience = std::chrono::milliseconds(300);
constexpr auto kOthersPatience = std::chrono::seconds(3);

}  // namespace

void Timekeeper::OnClock(NodeId from, int64_t wall_ms, Clock::time_point now) {
  std::lock_guard lock(mutex_);
  std::erase_if(readings_, [now](const auto& each) { return now - each.second.at > kReadingLife; });
  readings_[from] = {wall_ms, now};
}

void Timekeeper::Step(const TimekeeperView& view) {
  if (view.leader == self_) {
    // The cluster's clock may still jump until the entries of earlier terms are applied.
    if (view.cluster_ms && view.term_start.term == view.term) Lead(view, *view.cluster_ms);
  } else if (!view.leader.none() && (view.leader != told_leader_ || view.now >= next_tell_)) {
    peer::v1::Notes notes;
    notes.set_wall_ms(view.wall_ms);
    member_->SendNotes(view.leader, notes);
    next_tell_ = view.now + kTellEvery;
  }
  told_leader_ = view.leader;
}

Timekeeper::Agreement Timekeeper::Agree(const TimekeeperView& view, uint64_t cluster_ms) const {
  const int64_t own = view.wall_ms - static_cast<int64_t>(cluster_ms);
  std::vector<int64_t> offsets = {own};
  std::lock_guard lock(mutex_);
  for (const auto& [member, reading] : readings_) {
    if (member == self_ || !view.voters.contains(member) || view.now - reading.at > kReadingLife) {
      continue;
    }
    const int64_t age_ms = (view.now - reading.at) / std::chrono::milliseconds(1);
    offsets.push_back(reading.wall_ms + age_ms - static_cast<int64_t>(cluster_ms));
  }
  std::ranges::sort(offsets);
  // Of two in the middle, the one that changes less is more likely right. The cluster's clock began
  // as a wall clock, so the first offset is expected to be small.
  const int64_t before = view.offset_ms.value_or(0);
  const int64_t lower = offsets[(offsets.size() - 1) / 2];
  const int64_t upper = offsets[offsets.size() / 2];
  const int64_t median = std::abs(lower - before) <= std::abs(upper - before) ? lower : upper;
  const bool is_own = std::abs(own - median) <= kAgreesWithinMs;
  return {is_own ? own : median, is_own, offsets.size() >= view.voters.size()};
}

void Timekeeper::Lead(const TimekeeperView& view, uint64_t cluster_ms) {
  if (term_ != view.term) {
    term_ = view.term;
    began_ = view.now;
    since_ = {0, view.term_start.after_revision, view.term_start.after_index};
    was_right_.reset();
    must_share_ = !view.was_shared;
  }
  if (is_proposing_) return;
  const Agreement agreed = Agree(view, cluster_ms);
  if (!was_right_ && !agreed.is_of_all && view.now - began_ < kListenTime) return;
  const int64_t tolerance_ms = agreed.is_own ? kOwnToleranceMs : kOthersToleranceMs;
  if (view.offset_ms && std::abs(agreed.offset_ms - *view.offset_ms) <= tolerance_ms) {
    since_ = {0, view.revision, view.applied};
    was_right_ = view.now;
    if (must_share_) Propose(view, *view.offset_ms);
    return;
  }
  const Clock::duration patience = agreed.is_own ? Clock::duration(kOwnPatience) : kOthersPatience;
  if (was_right_ && view.now - *was_right_ < patience) return;
  Propose(view, agreed.offset_ms);
}

void Timekeeper::Propose(const TimekeeperView& view, int64_t offset_ms) {
  is_proposing_ = true;
  publish_({offset_ms, since_.after_revision, since_.after_index}, view.term,
           [this](const Status& status) {
             if (status.ok()) must_share_ = false;
             is_proposing_ = false;
           });
}

}  // namespace raftkv::server
