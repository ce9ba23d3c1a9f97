#include "bench/mix/meter.h"

#include <algorithm>
#include <utility>

namespace raftkv::bench::mix {

void Waits::Add(Clock::time_point begin, Clock::time_point end) {
  const auto wait = static_cast<uint32_t>(
      std::clamp<int64_t>((end - begin) / std::chrono::microseconds(1), 0, UINT32_MAX));
  if (wait >= microseconds.max()) longest_began = begin;
  microseconds.Add(wait);
}

void Meter::WriteDue(Clock::time_point due) {
  if (open_writes_++ == 0) waiting_since_ = std::max(waiting_since_, due);
}

void Meter::WriteDone(Clock::time_point due, Clock::time_point now) {
  --open_writes_;
  Add(&Figures::writes, due, now);
  Add(&Figures::stalls, std::exchange(waiting_since_, now), now);
}

void Meter::Add(Waits Figures::* kind, Clock::time_point due, Clock::time_point now) {
  for (Figures& figures : periods_) (figures.*kind).Add(due, now);
}

void Meter::AttemptFailed(const std::string& error) {
  for (Figures& figures : periods_) ++figures.failed_attempts[error];
}

Figures Meter::Take(Period period) { return std::exchange(periods_[period], Figures()); }

}  // namespace raftkv::bench::mix
