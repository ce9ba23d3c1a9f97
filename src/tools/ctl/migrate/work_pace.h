// Decides when to repeat work whose cost grows with the cluster. It has no clock.
#pragma once

#include <algorithm>
#include <chrono>

namespace raftkv::tools::ctl {

// The work is due once a period, or less often if it would take more than a fifth of the time.
class WorkPace {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit WorkPace(Time::duration period) : period_(period) {}

  bool IsDue(Time now) const { return now >= next_; }

  // Schedules the next run. If this one retried a call, its duration includes an outage and is ignored.
  void OnDone(Time begin, Time end, bool has_retried) {
    next_ = has_retried ? end + period_ : begin + std::max(period_, 5 * (end - begin));
  }

 private:
  Time::duration period_;
  Time next_;
};

}  // namespace raftkv::tools::ctl
