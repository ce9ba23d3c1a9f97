// Compacts the history of keys regularly while this node leads, as set by
// --auto-compaction-retention.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>

#include "common/status.h"
#include "server/config/options.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// Decides when to compact, and up to which revision. Followers record the time of revisions too, so
// that a new leader can go on compacting at once. These records are lost in a restart. So with a
// retention of a day, a node compacts only after it has run for a day.
class AutoCompactor {
 public:
  using Clock = std::chrono::steady_clock;

  // The time between compactions if a period is kept. A shorter period is itself the interval.
  static constexpr auto kPeriodicEvery = std::chrono::hours(1);
  // The time between compactions if a number of revisions is kept.
  static constexpr auto kRevisionsEvery = std::chrono::minutes(5);

  // Creates a compactor, which does nothing if `keep` has neither limit. Destroy it only when no
  // compaction is running.
  AutoCompactor(const AutoCompaction& keep, LocalMember* member);

  // Starts a compaction if one is due at `now`. Call it often, and always on the same thread.
  void Step(Clock::time_point now);

 private:
  // The revision of an empty store.
  static constexpr uint64_t kFirstRevision = 1;

  struct Moment {
    Clock::time_point time;
    uint64_t revision;
  };

  uint64_t Target(Clock::time_point now);
  void Compact(uint64_t revision);

  const AutoCompaction keep_;
  LocalMember* const member_;
  const std::chrono::milliseconds every_;         // between two compactions
  const std::chrono::milliseconds notice_every_;  // between two records, and before a retry

  Clock::time_point next_look_{};
  Clock::time_point next_compaction_{};
  std::deque<Moment> moments_;           // the first is the newest that need not be kept
  uint64_t compacted_ = kFirstRevision;  // the revision of the last compaction
  std::atomic<bool> busy_{false};
  std::atomic<bool> has_failed_{false};
};

}  // namespace raftkv::server
