// Keeps an hour of the figures that the web page plots. It has no threads and no clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <utility>

#include "activity.pb.h"

namespace raftkv::server {

// Not thread-safe.
class TrendHistory {
 public:
  static constexpr std::chrono::milliseconds kInterval{10'000};
  static constexpr size_t kReportsMax = std::chrono::hours(1) / kInterval + 1;

  void Add(const raftkvpb::ReportResponse& report) {
    if (!reports_.empty()) {
      reports_.back().mutable_requests()->clear_seconds();
      reports_.back().mutable_syncs()->clear_seconds();
    }
    raftkvpb::ReportResponse& kept = reports_.emplace_back();
    kept.set_time_ms(report.time_ms());
    *kept.mutable_requests() = report.requests();
    *kept.mutable_syncs() = report.syncs();
    for (const char* name :
         {"process_cpu_seconds_total", "process_resident_memory_bytes", "raftkv_disk_bytes"}) {
      const auto found = report.metrics().find(name);
      if (found != report.metrics().end()) (*kept.mutable_metrics())[name] = found->second;
    }
    if (reports_.size() > kReportsMax) reports_.pop_front();
  }

  void CopyTo(raftkvpb::Trend* trend) const {
    trend->mutable_reports()->Add(reports_.begin(), reports_.end());
  }

 private:
  std::deque<raftkvpb::ReportResponse> reports_;
};

}  // namespace raftkv::server
