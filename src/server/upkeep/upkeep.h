// Does a node's background work: flushes the applied state so that a restart has little to replay,
// then has old log entries deleted and the WAL freed. It does so sooner while the disk is nearly
// full. All of this may wait for the disk, so it has a thread of its own.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>

#include "common/status.h"
#include "common/types.h"
#include "server/space/space_watch.h"
#include "server/upkeep/catch_up_hold.h"
#include "server/upkeep/upkeep_plan.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// Names the tasks whose duration is measured. kCut is the part that the log writer does.
enum class UpkeepTask { kFlush, kFlushLog, kCut, kSpace };
using OnUpkeepTimed = std::function<void(UpkeepTask, double seconds)>;

struct UpkeepOptions {
  FlushLimits flush;
  // How much of the log to keep behind the durable state: at most so many entries, of at most so
  // many bytes. Each flush of the log writes them to the disk once more, so only
  // `log_tail_bytes_idle` are kept while no follower needs more.
  uint64_t log_tail_entries = 5000;
  uint64_t log_tail_bytes = UINT64_MAX;
  uint64_t log_tail_bytes_idle = UINT64_MAX;
  // Returns about how large a snapshot would be. To spare a follower a large one, more than
  // `log_tail_entries` are kept for it.
  std::function<uint64_t()> snapshot_bytes = [] { return uint64_t{0}; };
  // How much must be applied between two flushes of the log, which free the WAL. 0 means that the
  // log is flushed after each flush of the applied state.
  uint64_t log_flush_entries = 0;
  uint64_t log_flush_bytes = 0;
  // While small flushes are needed, everything is flushed once this much has been applied.
  uint64_t small_flush_bytes = 16 << 20;
  // Returns the first log entry that the continuous backup needs, or none. The backup bounds by itself
  // what it asks for.
  std::function<Index()> first_for_backup = [] { return Index(); };
  OnUpkeepTimed on_timed = [](UpkeepTask, double) {};
};

struct UpkeepStats {
  uint64_t flushes = 0;
  uint64_t log_flushes = 0;
  uint64_t tidyings = 0;
  Index tidied_to;           // the last tidying has deleted and flushed the entries before this
  double flush_seconds = 0;  // time in flushes, during which no other upkeep runs
};

// One thread calls Step.
class Upkeep {
 public:
  using Clock = std::chrono::steady_clock;

  Upkeep(const UpkeepOptions& options, LocalMember* member, const Executor* executor)
      : options_(options), member_(member), executor_(executor) {}

  // Does everything that is due. The arguments are as SpaceWatch says.
  void Step(DiskSpace space, bool needs_small_flushes);

  // Frees the space of the log and the WAL at the next steps, without waiting until that is due.
  // Thread-safe.
  void Tidy() { tidy_asked_ = true; }

  UpkeepStats stats() const;

 private:
  bool TidyIsDue(Index applied, Clock::time_point now, bool needs_small_flushes);
  void FlushIfDue(Index applied, bool is_forced);
  void CutIfDue(Clock::time_point now);
  uint64_t TailEntries(const ReplicaStatus& raft);
  uint64_t EntriesOf(uint64_t bytes, ReplayMeter* meter) const;
  void FlushLogIfDue();
  bool LogFlushIsDue();
  double SecondsSince(Clock::time_point begin) const;

  const UpkeepOptions options_;
  LocalMember* const member_;
  const Executor* const executor_;

  // Used by the thread only.
  ReplayMeter bytes_;
  ReplayMeter apply_us_;
  ReplayMeter tail_bytes_;
  ReplayMeter idle_tail_bytes_;
  ReplayMeter wal_bytes_;
  CatchUpHold hold_;
  Index applied_at_start_;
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
};

}  // namespace raftkv::server
