// Provides the time that a leader stamps into commands.
#pragma once

#include <chrono>
#include <cstdint>

#include "common/types.h"

namespace raftkv::store {

// Counts the time that has passed for the cluster, in milliseconds. The replicated state remembers
// the highest stamp that was applied (AppliedRecord::time_ms) and expires idle sessions by it, so a
// stamp that is too high can never be taken back. Therefore stamps do not come from the wall clock,
// which can jump. Every member counts on from the time in its applied state, by a clock that only
// ever runs forward at its normal speed. So a new leader continues where the last one was, idle
// time included, without asking anybody.
//
// Time does not pass while no member runs. Not thread-safe.
class ClusterClock {
 public:
  using Steady = std::chrono::steady_clock;

  // Reports that the applied state has the time `applied_ms` at `now`. Call this at the start and
  // after each batch applied, on followers too. `followed` is the batch's term if another member
  // leads in it now, and otherwise none. The first new stamp of such a term can set this clock back.
  void Observe(uint64_t applied_ms, Steady::time_point now, Term followed = {});

  // Returns whether the applied state has a time, which it gets with the first command of a
  // cluster's life. Until then, a leader may call Stamp only when it has applied everything that
  // was in its log at its election, because the log may hold a command that was stamped by another
  // wall clock.
  bool known() const { return known_; }

  // Returns the stamp for commands that are proposed at `now`. The first stamp of a cluster's life
  // is `wall_ms`, milliseconds since 1970, so that times in the log can be read as dates.
  uint64_t Stamp(Steady::time_point now, uint64_t wall_ms);

  // Returns the time at `now`. It must be known, or have been stamped.
  uint64_t Read(Steady::time_point now) const;

 private:
  bool known_ = false;
  uint64_t base_ms_ = 0;  // what this clock showed at base_at_; 0: it was never set
  Steady::time_point base_at_{};
  uint64_t observed_ms_ = 0;
  Term followed_;  // the last term whose leader has set this clock
};

}  // namespace raftkv::store
