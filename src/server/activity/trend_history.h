// Keeps the figures that the web page plots, and the elections that it marks, across restarts.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "activity.pb.h"
#include "server/activity/journal_file.h"

namespace raftkv::server {

// Thread-safe. It has no clock, and never waits for the disk.
class TrendHistory {
 public:
  static constexpr std::chrono::milliseconds kInterval{10'000};
  static constexpr size_t kReportsMax = std::chrono::hours(1) / kInterval + 1;

  explicit TrendHistory(JournalFile* file) : file_(file) {}

  void Add(const raftkvpb::ReportResponse& report);
  void AddWonElection(int64_t time_ms, uint64_t term);
  void CopyTo(raftkvpb::Trend* trend) const;

 private:
  JournalFile* const file_;
  std::atomic<double> own_start_{-1};  // as in this run's samples, once there is one
};

}  // namespace raftkv::server
