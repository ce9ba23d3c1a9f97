// Remembers the last slow requests, and says which of them to log. It has no threads and no clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "activity.pb.h"

namespace raftkv::server {

// Not thread-safe.
class SlowLog {
 public:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr size_t kRequestsMax = 256;
  static constexpr size_t kLinesMax = 10;  // in each kLinePeriod
  static constexpr std::chrono::seconds kLinePeriod{10};

  // These two tell what may explain a slow request.
  void OnSlowSync(Time begin, Time end);
  void OnLeaderChange(bool has_leader, Time now) { election_end_ = has_leader ? now : Time::max(); }

  // Adds the explanation to a request that has just ended. Returns its line for the log, or "".
  std::string Add(raftkvpb::SlowRequest request, Time begin, Time now);
  const std::deque<raftkvpb::SlowRequest>& requests() const { return requests_; }

  // Takes the requests of earlier runs. Call it before Add.
  void Restore(const std::vector<raftkvpb::SlowRequest>& earlier) {
    requests_.assign(earlier.begin(), earlier.end());
  }
  // Returns the requests that were added since the last call, as far as they are still kept.
  std::vector<raftkvpb::SlowRequest> TakeUnsaved();

 private:
  std::deque<raftkvpb::SlowRequest> requests_;
  std::ptrdiff_t unsaved_ = 0;  // at the end of requests_
  std::deque<std::pair<Time, Time>> slow_syncs_;
  Time election_end_ = Time::max();
  Time period_end_;
  size_t lines_ = 0;
  uint64_t not_logged_ = 0;
};

}  // namespace raftkv::server
