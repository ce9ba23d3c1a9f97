// Decides what a long migration tells its operator: a report at intervals, and a warning as soon as the
// copy falls behind or a cluster stops responding. It has no clock and no thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tools::ctl {

// Changes flow to the target until the switch, and to the source on the way back.
enum class Direction { kToTarget, kToSource };

// Keeps the durations of the latest reads of one kind.
class ReadTimes {
 public:
  void Add(std::chrono::nanoseconds duration);
  // Returns their median, such as "1.25 ms".
  std::string Text() const;

 private:
  std::deque<std::chrono::nanoseconds> latest_;
};

struct ClusterFacts {
  Status status;  // of the last probe; if it has failed, the numbers are from an earlier one
  int64_t revision = 0;
  int64_t bytes = 0;
  int64_t quota_bytes = 0;  // 0: not known
  ReadTimes probes;
  ReadTimes pages;
};

struct TrialFacts {
  ClusterFacts source;
  ClusterFacts target;
  int64_t equal_at = 0;  // the last revision at which all keys were found equal; 0: none
  int64_t passes = 0;
};

class TrialReport {
 public:
  using Time = std::chrono::steady_clock::time_point;

  TrialReport(Direction direction, std::chrono::milliseconds interval,
              std::chrono::milliseconds lag_max)
      : direction_(direction), interval_(interval), lag_max_(lag_max) {}

  // Returns the lines to print now.
  std::vector<std::string> Update(const TrialFacts& facts, Time now);

 private:
  enum class Trouble { kNone, kNoResponse, kLag, kQuota };

  // Returns how long ago the oldest revision that the copy lacks was first seen.
  std::chrono::duration<double> Lag(int64_t newest, int64_t copied, Time now);

  const Direction direction_;
  const std::chrono::milliseconds interval_;
  const std::chrono::milliseconds lag_max_;
  std::deque<std::pair<int64_t, Time>> uncopied_;
  Trouble trouble_ = Trouble::kNone;
  bool was_compared_ = false;
  Time next_report_;
};

}  // namespace raftkv::tools::ctl
