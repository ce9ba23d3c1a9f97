// Keeps the configurations of a log: the one at its start, and those of its configuration entries.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/persistent_state.h"

namespace raftkv::raft {

// Keeps all configurations, not only the last. A configuration is in force from the moment its
// entry is in the log, committed or not (thesis 4.1). If that entry is overwritten, the
// configuration before it is in force again.
//
// RaftLog owns this object and reports every change of the log to it.
class ConfigHistory {
 public:
  // Starts with `base` and the log's `configs`, which must be in order of index.
  ConfigHistory(Membership base, const std::vector<ConfigEntry>& configs);

  // Returns the configuration in force.
  const Membership& current() const {
    return entries_.empty() ? base_ : entries_.back().membership;
  }
  // Returns the index of the entry that holds current(), or none if that is base().
  Index index() const { return entries_.empty() ? Index() : entries_.back().index; }
  // Returns a number that changes whenever current() may have changed.
  uint64_t version() const { return version_; }
  // Returns the configuration at the log's start.
  const Membership& base() const { return base_; }
  const std::deque<ConfigEntry>& entries() const { return entries_; }

  // Reports that an entry was added at the log's end. Aborts if it is a configuration entry that
  // can't be read.
  void OnAppended(const Entry& entry);
  // Reports that the entries at and above `from` were removed.
  void OnTruncated(Index from);
  // Reports that the log now starts after `index`.
  void OnCut(Index index);
  // Reports that a snapshot replaced the log; `base` is its configuration.
  void OnReplaced(Membership base);

 private:
  Membership base_;
  std::deque<ConfigEntry> entries_;
  uint64_t version_ = 0;
};

}  // namespace raftkv::raft
