// Whether a watch got every event once: in order, complete, and no revision in parts.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "torture/store_history.h"

namespace raftkv::torture {

// What a watch asked for.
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
  int64_t revision = 0;       // in its header: up to here, the watch has now been served
  std::vector<Event> events;  // none: it only reports progress
  // Events up to this revision may lack a prev_kv, because it may have been compacted.
  int64_t compacted = 0;
};

// What one watch on one stream got.
struct WatchRecord {
  std::string name;  // for people
  WatchedKeys keys;
  int64_t from = 0;  // the first revision that it was to report
  std::vector<WatchAnswer> answers;
  bool is_cancelled = false;  // since it asked for what is compacted
};

// Returns the first thing that is wrong with what the watch got; empty if nothing is. Events that
// had not come when the stream ended are not missed. Events after the end of `history`, which must
// begin at or before `record.from`, are not looked at.
std::string WrongWith(const StoreHistory& history, const WatchRecord& record);

}  // namespace raftkv::torture
