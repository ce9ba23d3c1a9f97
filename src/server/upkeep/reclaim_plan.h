// Decides when a member frees the space of deleted data by itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "store/engine/state_size.h"

namespace raftkv::server {

// With more garbage than this share, the applied state would take over 1.5 times the size of its
// keys and values, because their records have some overhead too.
inline constexpr double kGarbageShareMax = 0.28;
// Below that, blob files are emptied once this share of them is garbage, so that freeing a byte costs
// at most one written byte.
inline constexpr double kUsualGarbageShare = 0.5;
// The share on request, and while the disk is full.
inline constexpr double kThoroughGarbageShare = 0.02;

// Returns whether more than kGarbageShareMax of the applied state seems to be garbage.
bool HasMuchGarbage(const store::StateSize& size);

// Returns how long to wait before merging the applied state, or nothing if that would free no
// space. There is no wait if much is to be gained, or if the disk is full. Otherwise the wait is a
// hundred times as long as the merge would take, so that it costs next to nothing.
std::optional<std::chrono::milliseconds> ReclaimDelay(const store::StateSize& size,
                                                      bool disk_is_full);

// Returns whether scans have spent as long on passing removed records as a merge would take to drop
// them. Waiting until then keeps the cost of merges in proportion to the time that scans lose.
bool ScansAreWorthAMerge(const store::StateSize& size, uint64_t records_passed);

}  // namespace raftkv::server
