// Does a node's background work: flushes the applied state so that a restart has little to replay,
// then has old log entries deleted and the WAL freed. It does so sooner while the disk is nearly
// full. All of this may wait for the disk; what must not is in PeriodicJobs.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

#include "common/status.h"
#include "common/types.h"
#include "server/space/space_watch.h"
#include "server/upkeep/upkeep_plan.h"

namespace raftkv::server {

struct UpkeepOptions {
  FlushLimits flush;
  // How much of the log to keep behind the durable state: at most so many entries, of at most so
  // many bytes. Each flush of the log writes them to the disk once more, so only
  // `log_tail_bytes_idle` are kept while no follower needs more.
  uint64_t log_tail_entries = 5000;
  uint64_t log_tail_bytes = UINT64_MAX;
  uint64_t log_tail_bytes_idle = UINT64_MAX;
  // How much must be applied between two flushes of the log, which free the WAL. 0 means that the
  // log is flushed after each flush of the applied state.
  uint64_t log_flush_entries = 0;
  uint64_t log_flush_bytes = 0;
  // While small flushes are needed, everything is flushed once this much has been applied.
  uint64_t small_flush_bytes = 16 << 20;
};

// Names the tasks whose duration is measured. kCut is the part that the log writer does.
enum class UpkeepTask { kFlush, kFlushLog, kCut, kSpace };

// Holds the functions that Upkeep uses. None is called before Start (or Step).
struct UpkeepHooks {
  std::function<Index()> applied;
  std::function<StatusOr<Index>()> durable_applied;
  std::function<uint64_t()> bytes_applied;  // since the start
  std::function<uint64_t()> apply_us;       // CPU time spent on applying since the start
  std::function<Index()> log_first;
  // Returns the first log entry that a follower may still ask for, or none if there is no such
  // entry.
  std::function<Index()> first_needed;
  // The same for the continuous backup, which bounds by itself what it asks for. May be empty.
  std::function<Index()> first_for_backup;
  std::function<Status()> flush;      // may take long
  std::function<Status()> flush_log;  // may take long
  std::function<void(Index)> cut;
  std::function<Index()> deleted_to;  // entries below it are deleted, after a cut
  // Returns true while the log's oldest entries are still needed. Called in every step.
  std::function<bool()> hold_cut;
  std::function<DiskSpace()> space;
  std::function<bool()> needs_small_flushes;  // as SpaceWatch says
  std::function<void(UpkeepTask, double seconds)> took;
};

struct UpkeepStats {
  uint64_t flushes = 0;
  uint64_t log_flushes = 0;
  uint64_t tidyings = 0;
  Index tidied_to;           // the last tidying has deleted and flushed the entries before this
  double flush_seconds = 0;  // time in flushes, during which no other upkeep runs
};

// Runs on its own thread after Start. Only that thread, or a test, calls Step.
class Upkeep {
 public:
  using Clock = std::chrono::steady_clock;

  Upkeep(const UpkeepOptions& options, UpkeepHooks hooks);

  void Start();
  // Stops, after waiting for a running flush. Idempotent.
  void Stop();

  // Does everything that is due at `now`.
  void Step(Clock::time_point now);

  // Frees the space of the log and the WAL at the next steps, without waiting until that is due.
  // Thread-safe.
  void Tidy() { tidy_asked_ = true; }

  UpkeepStats stats() const;

 private:
  bool TidyIsDue(Index applied, Clock::time_point now);
  void FlushIfDue(Index applied, bool is_forced);
  void CutIfDue();
  uint64_t TailEntries();
  uint64_t EntriesOf(uint64_t bytes, ReplayMeter* meter) const;
  void FlushLogIfDue();
  bool LogFlushIsDue();

  const UpkeepOptions options_;
  const UpkeepHooks hooks_;

  // Used by the thread only.
  ReplayMeter bytes_;
  ReplayMeter apply_us_;
  ReplayMeter tail_bytes_;
  ReplayMeter idle_tail_bytes_;
  ReplayMeter wal_bytes_;
  Index durable_;
  Index cut_asked_;
  // The durable applied index when the previous step began.
  Index durable_before_;
  // The durable applied index, and the applied one, when the log was last flushed.
  Index log_flushed_at_;
  Index log_flushed_up_to_;
  int waited_for_cut_ = 0;  // steps
  DiskSpace space_ = DiskSpace::kPlenty;
  bool is_tidying_ = false;  // until the log is flushed
  Index tidied_when_full_;   // the applied index when the log was last cut for a full disk
  Clock::time_point next_tidy_;
  std::atomic<bool> tidy_asked_{false};

  mutable std::mutex mutex_;
  UpkeepStats stats_;
  std::jthread thread_;  // last: it uses all of the above
};

}  // namespace raftkv::server
