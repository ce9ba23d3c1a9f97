#include "server/health/work_trend.h"

#include <utility>

namespace raftkv::server {

void RecentPeak::Add(Millis sample, const HealthLimits& limits) {
  newer_age_ += limits.tick;
  if (newer_age_ >= limits.peak_memory) {
    older_ = std::exchange(newer_, Millis(0));
    newer_age_ = Millis(0);
  }
  newer_ = std::max(newer_, sample);
}

void WorkTrend::Add(Millis blocked, const HealthLimits& limits) {
  for (Millis* left : {&hangs_for_, &slow_for_, &probation_}) {
    *left = std::max(*left - limits.tick, Millis(0));
  }
  // Slow operations that take less than a fifth of the time are hiccups, and never add up.
  slow_time_ = std::max(slow_time_ - limits.tick / 5, Millis(0));
  const Millis before = std::exchange(blocked_, blocked);
  // If it has not changed, the operation is using the processor now.
  if (blocked < limits.slow_after || blocked == before) return;

  // Operations near the limit must not turn the verdict on and off.
  if (blocked >= limits.hangs_after / (hangs() ? 2 : 1)) hangs_for_ = limits.unit;
  if (!is_slow()) {
    slow_time_ += before < limits.slow_after ? limits.slow_after : limits.tick;
    if (slow_time_ < limits.slow_total) return;
    slow_time_ = Millis(0);
    // A slow disk looks well once its clients have left. So each relapse keeps them away longer.
    recovery_ =
        probation_ > Millis(0) ? std::min(2 * recovery_, limits.recovery_max) : limits.recovery;
  }
  slow_for_ = recovery_;
  probation_ = recovery_ + limits.recovery_max;
}

}  // namespace raftkv::server
