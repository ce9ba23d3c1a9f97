// Compares two applied states.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/mvcc.h"

namespace raftkv::tools::dump {

// Describes a record of kv that differs between the two states.
struct StateDifference {
  std::string key;  // the record's key
  bool in_a = false;
  bool in_b = false;  // if it is in both, the contents differ
};
using OnDifference = std::function<void(const StateDifference&)>;

// Compares what can be read at any revision from `floor` to `revision`: the versions written in
// between, and each key's version as of `floor`. `floor` must be at least the compact revision of
// both states. Calls `on_difference` in key order. Returns how many versions were compared. Makes
// one pass and keeps nothing in memory.
StatusOr<uint64_t> CompareVersions(store::Engine* a, store::Engine* b, int64_t floor,
                                   int64_t revision, const OnDifference& on_difference);

// Compares the keys that exist in each state, by their values and leases, whatever the revisions are.
// A difference has the user's key. Returns how many keys either state has.
StatusOr<uint64_t> CompareNewest(store::Engine* a, store::Engine* b,
                                 const OnDifference& on_difference);

// Compares every record of one kind (store/engine/kv_kinds.h). The records can be expected to match
// only if both states are at the same applied index.
StatusOr<uint64_t> CompareRecords(store::Engine* a, store::Engine* b, char kind,
                                  const OnDifference& on_difference);

}  // namespace raftkv::tools::dump
