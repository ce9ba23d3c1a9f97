// Does the slow work of a continuous backup on a thread of its own, so that changes never wait for
// it: writes full copies, looks for missing files and for other clusters' series, and deletes what has
// expired.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "backup/place/place.h"
#include "common/status.h"
#include "common/worker_pool.h"
#include "server/backup/backup_progress.h"
#include "server/snapshot/backup.h"

namespace raftkv::server {

struct BackupCopierOptions {
  uint64_t rate_bytes = 0;  // a second; 0: no limit
  uint64_t retention_ms = 0;
  uint64_t lag_ms = 0;
  // Returns an error if a copy must not begin or go on.
  std::function<Status()> may_copy;
  std::function<void()> on_change;  // a copy was written, or a file was found missing
};

// One thread calls all functions. Work is taken only while is_idle().
class BackupCopier {
 public:
  using Clock = std::chrono::steady_clock;

  // The pointers must outlive this object.
  BackupCopier(BackupCopierOptions options, backup::Place* place, BackupProgress* progress);

  bool is_idle() const { return !is_busy_; }
  // Returns whether the pause after a failed copy is over.
  bool MayTryCopy(Clock::time_point now) const { return now >= next_try_.load(); }
  // Returns the index of the newest copy if changes after it were found missing, else none.
  Index broken_after() const { return broken_after_; }

  void Copy(const std::string& series, std::shared_ptr<Backup> state);
  void NoteFailedCopy(const Status& status);
  void TidyIfDue(const std::string& series, Clock::time_point now);
  // These two may be called at any time. Their work comes before any that is asked for later.
  void LookForForeignIfDue(const std::string& series, Clock::time_point now);
  void ForgetForeign();

  // Cancel the place first.
  void Stop() { thread_.Stop(); }

 private:
  Status WriteCopy(const std::string& series, Backup* state);
  Status Tidy(const std::string& series);

  const BackupCopierOptions options_;
  backup::Place* const place_;
  BackupProgress* const progress_;
  std::atomic<bool> is_busy_{false};
  std::atomic<Clock::time_point> next_try_{};
  std::atomic<Clock::time_point> next_tidy_{};
  std::atomic<Clock::time_point> next_look_{};
  std::string looked_from_;  // the series of the last look
  std::atomic<Index> broken_after_{};
  int failures_in_a_row_ = 0;  // changed only by whoever makes the copier idle, or while it is
  WorkerPool thread_{1, "backup-copy"};
};

}  // namespace raftkv::server
