#include "store/tables/cluster_clock.h"

#include <algorithm>
#include <utility>

namespace raftkv::store {

uint64_t ClusterClock::Read(Steady::time_point now) const {
  const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(now - base_at_).count();
  return base_ms_ + static_cast<uint64_t>(std::max<int64_t>(passed, 0));
}

void ClusterClock::Observe(uint64_t applied_ms, Steady::time_point now, Term followed) {
  if (applied_ms == 0) return;
  // A leader that was restarted is behind. A follower that stayed ahead of it would make the cluster's
  // clock jump once it leads, and the calendar would take that for a wrong wall clock.
  const bool is_new = std::exchange(observed_ms_, applied_ms) < applied_ms;
  const bool is_of_new_leader = is_new && followed > followed_;
  if (is_of_new_leader) followed_ = followed;
  // Otherwise, what is applied was stamped some time ago, so a clock that is ahead of it is right.
  // Only one that this member started itself, for a command that was never committed, gives way.
  if (known_ && !is_of_new_leader && applied_ms <= Read(now)) return;
  known_ = true;
  base_ms_ = applied_ms;
  base_at_ = now;
}

uint64_t ClusterClock::Stamp(Steady::time_point now, uint64_t wall_ms) {
  if (base_ms_ == 0) {
    base_ms_ = std::max<uint64_t>(wall_ms, 1);
    base_at_ = now;
  }
  return Read(now);
}

}  // namespace raftkv::store
