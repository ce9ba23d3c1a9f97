// Holds what all machines of a bad day share: time, chance, addresses, the backup and the judge.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "common/rng.h"
#include "sim/bad_days/counts.h"
#include "sim/bad_days/judge.h"
#include "sim/cluster.h"
#include "sim/recovery/memory_place.h"
#include "sim/units.h"

namespace raftkv::sim::bad_days {

class Machine;

class Day {
 public:
  Day(uint64_t seed, bool trace);

  uint64_t now() const { return summary.micros; }
  // Returns what a correct clock shows, in microseconds since 1970.
  uint64_t wall_us() const { return 1'700'000'000 * kSecond + now(); }
  // Runs something after a delay. Events that are due at the same time keep their order.
  void At(uint64_t delay_us, std::function<void()> run);
  void RunFor(uint64_t span_us);
  // Returns false if `is_done` is still false after `patience_us`.
  bool RunUntil(const std::function<bool()>& is_done, uint64_t patience_us);

  uint64_t Latency() { return rng.Between(100, 2000); }
  void Trace(const std::string& event) const;
  void Count(Event event) { ++summary.bad_days.at(static_cast<size_t>(event)); }

  Rng rng;
  Judge judge;
  MemoryPlace place;
  std::map<std::string, Machine*> machines;  // by peer URL
  uint64_t crashes_left = 0;                 // that may still strike within starts
  bool has_restores = false;
  RunSummary summary;

 private:
  const bool trace_;
  std::multimap<uint64_t, std::function<void()>> events_;
};

}  // namespace raftkv::sim::bad_days
