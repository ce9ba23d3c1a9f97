// Decides when the requests of an open loop start. The caller passes in the time, so that tests can
// control it.
#pragma once

#include <chrono>
#include <cstdint>

#include "common/rng.h"

namespace raftkv::bench {

using Clock = std::chrono::steady_clock;

inline Clock::duration Seconds(double seconds) {
  return std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
}

enum class Spacing { kFixed, kPoisson };

// Schedules requests at a rate that does not depend on the answers. If the server stalls, requests
// go on falling due, as they do with users who do not know of each other.
class Schedule {
 public:
  // Schedules `rate` requests a second, from `begin` on.
  Schedule(double rate, Spacing spacing, uint64_t seed, Clock::time_point begin)
      : rate_(rate), spacing_(spacing), rng_(seed), begin_(begin) {
    if (spacing_ == Spacing::kPoisson) Advance();
  }

  // Returns the next start time that has not been taken.
  Clock::time_point next() const { return begin_ + Seconds(next_seconds_); }

  // Takes the next start time and stores it in `start`. Returns false if it is not due yet.
  bool TakeDue(Clock::time_point now, Clock::time_point* start) {
    if (next() > now) return false;
    *start = next();
    Advance();
    return true;
  }

 private:
  void Advance();

  const double rate_;
  const Spacing spacing_;
  Rng rng_;
  const Clock::time_point begin_;
  uint64_t taken_ = 0;
  double next_seconds_ = 0;  // after begin_
};

}  // namespace raftkv::bench
