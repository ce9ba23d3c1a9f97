// Keeps track of what kinds of entries are in the log and not yet applied. Applying can be seconds
// behind, so work that does not depend on keys waits only for the entries that concern it.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "common/types.h"
#include "raft/core.h"
#include "store/records/log_summary.h"

namespace raftkv::server {

// Says how the backlog has changed since the last update.
struct BacklogUpdate {
  Index truncate_from;  // the entries from here on are gone; none: all are still there
  std::vector<Entry> lease_commands;  // appended after that
  // No update lists the entries up to here, because they came in a snapshot or did not fit the
  // summary of the log at the start.
  Index unseen_to;
  Index replay_to;           // see Backlog
  Index last_rights_change;  // see Backlog
  Index commit;
  Index applied;
};

// Not thread-safe.
class Backlog {
 public:
  Backlog(Index last_at_start, const store::LogSummary& log);

  void OnAppend(const raft::AppendTask& task);
  void OnTick(Index commit, Index applied);

  // Returns an update if there is news. Progress alone is news only to a leader.
  std::optional<BacklogUpdate> TakeUpdate(bool leads, Index commit, Index applied);
  // Returns whether applying more entries may lead to an update.
  bool awaits_applied() const { return update_.applied < last_noted_; }

  // Returns the last entry that may change anything but keys and leases, such as users, members or
  // alarms.
  Index last_setting() const { return last_setting_; }
  // Returns the last entry that may change users or roles, or turn authentication on or off.
  Index last_rights_change() const { return update_.last_rights_change; }
  // Returns the last entry that came before the start or in a snapshot.
  Index replay_to() const { return update_.replay_to; }
  // Returns for how many ticks at least some committed entry has been waiting to be applied.
  uint64_t lag_ticks() const { return unapplied_.empty() ? 0 : ticks_ - unapplied_.front().tick; }

 private:
  struct SeenCommit {
    Index index;
    uint64_t tick = 0;
  };

  BacklogUpdate update_;
  bool has_news_ = true;
  Index last_setting_;
  Index last_noted_;                  // the last setting or lease command
  std::deque<SeenCommit> unapplied_;  // oldest first
  uint64_t ticks_ = 0;
};

}  // namespace raftkv::server
