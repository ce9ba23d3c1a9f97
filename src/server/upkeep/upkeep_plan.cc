#include "server/upkeep/upkeep_plan.h"

#include <algorithm>

namespace raftkv::server {

void ReplayMeter::Sample(Index applied, uint64_t total) {
  if (!points_.empty() && points_.back().applied == applied) {
    points_.back().total = total;
    return;
  }
  points_.push_back({applied, total});
  // The record must stay bounded. The points that stay are spread evenly over the amount, or else
  // the oldest ones would drift ever further apart under slow writes.
  constexpr size_t kPointsMax = 1024;
  if (points_.size() <= kPointsMax) return;
  const uint64_t distance = (total - points_.front().total) / (kPointsMax / 2);
  std::deque<Point> fewer{points_.front()};
  for (const Point& point : points_) {
    if (point.total - fewer.back().total > distance || &point == &points_.back())
      fewer.push_back(point);
  }
  points_ = std::move(fewer);
}

uint64_t ReplayMeter::After(Index durable) {
  while (points_.size() > 1 && points_[1].applied <= durable) points_.pop_front();
  return points_.empty() ? 0 : points_.back().total - points_.front().total;
}

Index ReplayMeter::Back(uint64_t amount) {
  const auto far_enough = [&](const Point& point) {
    return points_.back().total - point.total >= amount;
  };
  while (points_.size() > 1 && far_enough(points_[1])) points_.pop_front();
  return !points_.empty() && far_enough(points_.front()) ? points_.front().applied : Index();
}

bool FlushIsDue(const FlushLimits& limits, Index applied, Index durable, const ReplayCost& cost) {
  if (applied <= durable) return false;
  return applied - durable > limits.entries_max || cost.bytes > limits.bytes_max ||
         cost.apply_us > limits.apply_us_max;
}

Index FirstNeeded(std::span<const raft::PeerStatus> followers, Index log_first) {
  Index needed;
  for (const raft::PeerStatus& follower : followers) {
    Index next = follower.match.none() ? log_first : follower.match + 1;
    // It has just got a snapshot, and has not said so yet.
    if (next < log_first) next = follower.next;
    if (next >= log_first && (needed.none() || next < needed)) needed = next;
  }
  return needed;
}

Index CutTarget(const CutState& state) {
  if (state.durable_applied.value() <= state.tail) return Index();
  uint64_t target = state.durable_applied.value() - state.tail;
  const uint64_t first = state.first.value();
  if (target < first || target - first + 1 < state.step_min) return Index();
  if (state.step_max > 0) target = std::min(target, first + state.step_max - 1);
  return Index(target);
}

}  // namespace raftkv::server
