// Checks that a watch got every event exactly once and in order, and that no revision was split.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "torture/judges/store_history.h"

namespace raftkv::torture {

// Describes what a watch asked for.
struct WatchedKeys {
  // Returns whether the watch must report this event.
  bool Wants(const KeyVersion& version) const;

  std::string key;
  std::string range_end;  // as in etcd
  bool puts = true;
  bool deletes = true;
  bool prev_kv = false;
};

struct WatchAnswer {
  int64_t revision = 0;       // from the header: the watch has been served up to here
  std::vector<Event> events;  // none: it only reports progress
  // Events up to this revision may lack a prev_kv, because it may have been compacted.
  int64_t compacted = 0;
};

// Records what one watch on one stream received.
struct WatchRecord {
  std::string name;  // for people
  WatchedKeys keys;
  int64_t from = 0;  // the first revision that it was to report
  std::vector<WatchAnswer> answers;
  bool is_cancelled = false;  // cancelled because it asked for a compacted revision
};

// Returns the first thing that is wrong with what the watch got; empty if nothing is. Events that
// had not come when the stream ended don't count as missing. Events after the end of `history` are
// ignored. `history` must begin at or before `record.from`.
std::string WrongWith(const StoreHistory& history, const WatchRecord& record);

}  // namespace raftkv::torture
