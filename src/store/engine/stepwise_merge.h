// Merges the applied state into its last level on a disk that has little room.
//
// RocksDB merges all tables of level 0 at once, together with the level below. If merges fell behind
// while the disk filled up, that is most of the data, and the space of deleted keys can't be freed.
// Here, a few tables at a time move to an empty level. From there they are merged one by one.
#pragma once

#include <atomic>
#include <cstdint>

#include "common/status.h"
#include "store/engine/engine.h"

namespace raftkv::store {

// Returns whether any table of the applied state is above the last level.
bool HasUnmergedTables(Engine* engine);

// Merges the tables that exist now, and leaves `floor_bytes` of the disk free. Returns
// kResourceExhausted if even the smallest step does not fit. Once `canceled` is set, it returns
// after the current step. `engine` must have a MergeGuard, which pauses automatic merges meanwhile
// and clears the error of a step that was stopped.
Status MergeStepwise(Engine* engine, uint64_t floor_bytes, const std::atomic<bool>& canceled);

}  // namespace raftkv::store
