// Measures the CPU time of the load generator and of other processes, from Begin to End.
#pragma once

#include <vector>

#include "bench/schedule.h"

namespace raftkv::bench {

class CpuMeter {
 public:
  explicit CpuMeter(std::vector<int> others) : others_(std::move(others)) {}
  void Begin() { begin_ = Read(); }
  void End() { end_ = Read(); }

  // Returns the user and system time of this process.
  double own_seconds() const { return end_.own_seconds - begin_.own_seconds; }
  // Returns own_seconds in percent of the time of all processors.
  double own_percent() const;
  bool has_others() const { return !others_.empty(); }
  // Returns the CPU time of each other process.
  std::vector<double> others_seconds() const;

 private:
  struct Sample {
    Clock::time_point at;
    double own_seconds = 0;
    std::vector<double> others_seconds;
  };
  Sample Read() const;

  const std::vector<int> others_;
  Sample begin_;
  Sample end_;
};

}  // namespace raftkv::bench
