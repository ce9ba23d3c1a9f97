// Holds how far the continuous backup has come, as this member knows it, and how much of its log the
// member must therefore keep.
//
// Followers hear the progress from the leader. They keep the same entries, so that any of them can
// go on without a gap.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "backup/histories.h"
#include "common/types.h"
#include "raft.pb.h"
#include "server/backup/backup_troubles.h"
#include "server/upkeep/upkeep_plan.h"

namespace raftkv::server {

struct BackupStats {
  int64_t restorable_ms =
      0;                   // the newest moment that can be restored, since 1970; 0: none is known
  double age_seconds = 0;  // of that moment; without one, the time since the start
  std::string error;       // why the last try of this member has failed, while it leads
  std::vector<BackupTrouble> troubles;  // beside that
  int64_t read_back_ms = 0;             // see backup::ReadBackResult
  uint64_t failures = 0;
  uint64_t copies = 0;
  uint64_t bytes = 0;
  std::vector<backup::ForeignSeries> foreign;  // known only while this member leads
};

// Thread-safe. No function blocks.
class BackupProgress {
 public:
  using Clock = std::chrono::steady_clock;

  // Describes the log at the start.
  struct Start {
    Clock::time_point time;
    Index applied;
    uint64_t log_bytes = 0;
  };
  // The log grows by at most `held_bytes_max` while the backup is stuck.
  BackupProgress(const Start& start, uint64_t held_bytes_max)
      : start_(start), held_bytes_max_(held_bytes_max), restorable_at_(start.time) {}

  void SetShipped(const std::string& series, Index end, bool has_copy);
  void SetReadBack(int64_t time_ms);
  // `time_ms` is 0 if nothing can be restored. At `at`, by this member's clock, no write had
  // followed that moment.
  void SetRestorable(int64_t time_ms, Clock::time_point at);
  void AddWritten(uint64_t bytes, uint64_t copies);
  void SetForeign(std::vector<backup::ForeignSeries> foreign);
  // Takes the outcome of all work, so that each failure reaches the log, the metrics and the report.
  // Success ends the trouble, and kCancelled changes nothing.
  void Note(BackupWork work, const Status& outcome, Clock::time_point now);
  // Forgets what this member has found as a leader, or as a follower.
  void OnNewRole();

  peer::v1::BackupNote ToNote(Clock::time_point now) const;
  void TakeNote(const peer::v1::BackupNote& note, Clock::time_point now);

  // Returns the first entry that the log must keep, or none. Once too much has gathered it is none,
  // and the backup will have a gap. `bytes_applied` counts from the start. Call it regularly.
  Index FirstNeeded(Index log_first, Index applied, uint64_t bytes_applied, bool is_disk_low);

  BackupStats stats(Clock::time_point now) const;

 private:
  const Start start_;
  const uint64_t held_bytes_max_;

  mutable std::mutex mutex_;
  std::string series_;
  bool has_copy_ = false;
  Index end_;  // none: not known
  Clock::time_point restorable_at_;
  BackupStats stats_;
  struct Failure {
    std::string cause;
    Clock::time_point next_log;
  };
  std::map<BackupWork, Failure> failures_;
  ReplayMeter applied_bytes_;
  bool has_let_go_ = false;  // of `end_`
};

}  // namespace raftkv::server
