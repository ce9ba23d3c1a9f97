// Decides when a member frees the space of deleted data by itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "store/engine/state_size.h"

namespace raftkv::server {

// Blob files are emptied once this share of them is garbage. So they take at most 1.5 times the
// size of the values in use, and freeing a byte costs at most two written ones.
inline constexpr double kUsualGarbageShare = 1.0 / 3;
// The share on request, and while the disk is full.
inline constexpr double kThoroughGarbageShare = 0.02;

// Returns how long to wait before merging the applied state, or nothing if that would free no
// space. There is no wait if much is to be gained, or if the disk is full. Otherwise the wait is a
// hundred times as long as the merge would take, so that it costs next to nothing.
std::optional<std::chrono::milliseconds> ReclaimDelay(const store::StateSize& size,
                                                      bool disk_is_full);

// Returns whether scans have spent as long on passing removed records as a merge would take to drop
// them. Waiting until then keeps the cost of merges in proportion to the time that scans lose.
bool ScansAreWorthAMerge(const store::StateSize& size, uint64_t records_passed);

}  // namespace raftkv::server
