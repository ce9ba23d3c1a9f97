// Tells from samples of one kind of work whether it hangs, is slow, or has recovered.
#pragma once

#include <algorithm>
#include <chrono>

namespace raftkv::server {

using Millis = std::chrono::milliseconds;

// Holds the judge's times. All follow from `unit`, which is 1 s with the default timeouts.
struct HealthLimits {
  Millis tick;
  Millis unit;

  // An operation is slow, or hangs, once it has been blocked for this long.
  Millis slow_after = unit / 5;
  Millis hangs_after = unit * 3 / 2;
  // A member that catches up applies large batches with a cold cache.
  Millis catch_up_hangs_after = unit * 10;
  // A member is no longer ready once a committed entry has waited this long to be applied.
  Millis busy_max = unit * 30;
  // The time in slow operations after which the work counts as slow. A leader must give up before
  // its renewals are so late that a lease of 5 s ends.
  Millis slow_total = unit * 3 / 2;
  // How long work must go well until it has recovered: at first, and after many relapses.
  Millis recovery = unit * 2;
  Millis recovery_max = unit * 16;
  // A peak is remembered for at least this long, and at most twice as long.
  Millis peak_memory = unit * 3;

  Millis note_interval = unit / 2;
  // A link is broken after this long without a message.
  Millis link_broken_after = unit * 2;
  Millis cut_off_after = unit * 5 / 2;
  // A member has caught up when it has applied what was committed this long ago.
  Millis catch_up_round = unit * 2;
  // A hand-over holds up writes, so one that failed is not repeated at once.
  Millis hand_over_pause = unit * 3;
  // After a hand-over, the member does not relieve a slow leader for this long. Otherwise a load
  // that slows down every leader would pass leadership round and round.
  Millis rest_after_hand_over = unit * 30;
};

// Remembers the highest of the recent samples.
class RecentPeak {
 public:
  void Add(Millis sample, const HealthLimits& limits);
  Millis value() const { return std::max(older_, newer_); }

 private:
  Millis older_{0};
  Millis newer_{0};
  Millis newer_age_{0};
};

class WorkTrend {
 public:
  // Takes the sample of one tick: for how long the current operation has been blocked.
  void Add(Millis blocked, const HealthLimits& limits);

  bool hangs() const { return hangs_for_ > Millis(0); }
  bool is_slow() const { return slow_for_ > Millis(0); }
  Millis blocked() const { return blocked_; }

 private:
  Millis blocked_{0};
  Millis slow_time_{0};  // spent in slow operations, less what is forgiven
  // These count down.
  Millis hangs_for_{0};
  Millis slow_for_{0};
  Millis probation_{0};
  Millis recovery_{0};  // from which slow_for_ starts
};

}  // namespace raftkv::server
