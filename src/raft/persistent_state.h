// Holds the state that was on disk when the node started. A core is built from it.
#pragma once

#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/acknowledged.h"
#include "raft/lineage.h"
#include "raft/term_run.h"

namespace raftkv::raft {

// Describes a configuration entry in the log. The configuration is in force from the moment it is
// in the log, committed or not (thesis 4.1).
struct ConfigEntry {
  Index index;
  Membership membership;

  bool operator==(const ConfigEntry&) const = default;
};

struct PersistentState {
  HardState hard_state;
  Membership membership;             // the configuration as of `before_first`
  std::vector<ConfigEntry> configs;  // configuration entries in the log, in order of index
  Index first;  // the first entry in the log; first == last + 1 when it is empty
  Index last;
  LogPosition before_first;    // the entry just before `first`, cut off by a snapshot; 0 if none
  std::vector<TermRun> terms;  // the terms of the entries first..last
  LogPosition applied;         // the state machine's position
  AckBounds acknowledged;      // what this node acknowledged, as recorded outside the log
  Lineage lineage = {};
  bool is_contradicted = false;  // see Core::is_contradicted
};

}  // namespace raftkv::raft
