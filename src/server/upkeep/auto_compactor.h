// Compacts the history of keys regularly while this node leads, as set by
// --auto-compaction-retention.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "common/status.h"
#include "server/config/options.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// Decides when to compact, and up to which revision. The first compaction after a start is due as soon
// as the node leads.
//
// A member that has run for the whole period goes by what it has seen. Until then, a revision's age is
// measured from its stored stamp, on the cluster's clock. That clock survives
// restarts and elections, and never runs faster than real time. The time of day is not used, because
// a clock that is wrong after a restart looks just like a long stop, and would cost all history.
class AutoCompactor {
 public:
  using Clock = std::chrono::steady_clock;

  // Returns the time between compactions: an hour or a shorter period, or five minutes if a number
  // of revisions is kept.
  static std::chrono::milliseconds IntervalFor(const AutoCompaction& keep);

  // Creates a compactor, which does nothing if `keep` has neither limit. Destroy it only when no
  // compaction is running.
  AutoCompactor(const AutoCompaction& keep, LocalMember* member, Executor* executor);

  // Starts a compaction if one is due at `now`. Call it often, and always on the same thread.
  void Step(Clock::time_point now);

 private:
  // The revision of an empty store.
  static constexpr int64_t kFirstRevision = 1;

  struct Moment {
    Clock::time_point time;
    int64_t revision;
  };

  void NoteMoment(Clock::time_point now, int64_t revision);
  int64_t TargetFromMemory(Clock::time_point now, int64_t revision) const;
  void SaveClock(Clock::time_point now, uint64_t unsaved_ms);
  void CompactByStamps(uint64_t clock_ms);
  void Compact(int64_t revision);

  const AutoCompaction keep_;
  LocalMember* const member_;
  Executor* const executor_;
  const std::chrono::milliseconds every_;         // between two compactions
  const std::chrono::milliseconds notice_every_;  // between two moments, and before a retry

  std::optional<Clock::time_point> began_;
  Clock::time_point next_compaction_{};
  Clock::time_point next_save_{};
  // These date the revisions that have no stamp, such as those that a migration copies. The first is
  // the newest that need not be kept.
  std::deque<Moment> moments_;
  Clock::time_point tried_{};
  std::atomic<int64_t> compacted_{kFirstRevision};  // the revision of the last compaction
  std::atomic<bool> busy_{false};
  std::atomic<bool> has_failed_{false};
};

}  // namespace raftkv::server
