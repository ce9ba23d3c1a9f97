// Collects latencies and stalls. The caller passes in the time.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "bench/histogram.h"
#include "bench/schedule.h"

namespace raftkv::bench::mix {

struct Waits {
  Histogram microseconds;
  Clock::time_point longest_began;

  void Add(Clock::time_point begin, Clock::time_point end);
};

// Holds what has ended within some period.
struct Figures {
  Waits writes;
  Waits gets;
  Waits events;
  Waits stalls;  // times in which a write was due and none was acknowledged
  std::map<std::string, uint64_t> failed_attempts;  // by the error's text
};

// Counts everything for three periods at once, since percentiles can't be added. Not thread-safe.
class Meter {
 public:
  enum Period { kSecond, kPhase, kDay };

  void WriteDue(Clock::time_point due);
  void WriteDone(Clock::time_point due, Clock::time_point now);
  void Add(Waits Figures::* kind, Clock::time_point due, Clock::time_point now);
  void AttemptFailed(const std::string& error);
  // Returns the figures since the last call for this period.
  Figures Take(Period period);

  uint64_t open_writes() const { return open_writes_; }

 private:
  std::array<Figures, 3> periods_;
  uint64_t open_writes_ = 0;
  Clock::time_point waiting_since_;
};

}  // namespace raftkv::bench::mix
