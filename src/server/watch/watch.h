// Holds the state of one watch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "server/watch/watch_index.h"
#include "store/mvcc/changes.h"

namespace raftkv::server {

class WatchStream;

// Says which events a watch gets of its keys, and in which form.
struct WatchKind {
  // Returns whether its filters let a change through.
  bool Wants(const store::Change& change) const {
    return !(change.version.tombstone ? no_deletes : no_puts);
  }
  bool operator==(const WatchKind&) const = default;

  bool with_replaced : 1 = false;  // events carry what the key held before (prev_kv)
  bool no_puts : 1 = false;
  bool no_deletes : 1 = false;
};

// Keep this struct small, because there may be a million watches.
struct Watch {
  // Says which container holds the watch, and so how it gets its events.
  enum class Place : uint8_t {
    kLive,     // in the index of watches that get events as they happen
    kWaiting,  // it waits for a pass over past changes to come to its revision
    kJoined,   // it gets its events from that pass
    kBlocked,  // it waits until its stream has room
    kStarved,  // it waits until `needed_bytes` fit into the memory for events
  };

  WatchStream* stream = nullptr;  // null: cancelled during a read
  int64_t id = 0;
  // The first revision that the watch has not been sent yet. Earlier changes are not for this
  // watch. In an index this is only a lower limit, because the watch has been served up to the
  // hub's newest revision, or as far as its pass has come.
  int64_t next = 0;
  // Set by the index that the watch is in.
  Watchers* watchers = nullptr;
  Watch* previous_alike = nullptr;
  Watch* next_alike = nullptr;
  std::unique_ptr<WatchedKeys> keys;  // while it is in no index
  size_t needed_bytes = 0;
  uint32_t key_bytes = 0;  // they count towards the limits on watches
  Place place = Place::kLive;
  uint8_t lane = 0;  // which of the hub's passes it waits for, or has joined
  WatchKind kind;
  bool wants_progress : 1 = false;
  bool may_fragment : 1 = false;
  bool had_events : 1 = false;  // since the last report of progress was due
  bool held : 1 = false;        // it could not take an event and must leave its index
};

}  // namespace raftkv::server
