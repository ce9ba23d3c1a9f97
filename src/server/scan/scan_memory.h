// Fits the limits of scans to a memory budget.
#pragma once

#include <algorithm>
#include <cstddef>

#include "common/machine/memory_budget.h"
#include "server/scan/scan_scheduler.h"

namespace raftkv::server {

// The oldest large scan may take most of the pool, so all others together must keep to the rest.
inline ScanLimits FitScansTo(const MemoryBudget& budget, ScanLimits limits) {
  const size_t pool = budget.pool_bytes();
  limits.answer_bytes_max = pool / 8 * 7;
  limits.place_bytes_max = pool;
  limits.shared_bytes = std::min(limits.shared_bytes, pool / 8);
  limits.connection_unsent_bytes_max = std::min(limits.connection_unsent_bytes_max, pool / 4);
  limits.reserve_bytes = std::min(limits.reserve_bytes, pool / 8);
  // A page of 1 MiB must stay short.
  const size_t short_slices = std::max<size_t>(pool / 128 / limits.slice_bytes, 3);
  limits.short_bytes = std::min(short_slices, limits.short_slices) * limits.slice_bytes;
  const size_t places = std::max<size_t>(pool / 16 / limits.short_bytes, 2);
  limits.short_places = std::min(limits.short_places, places);
  limits.long_places = std::min(limits.long_places, places);
  limits.connection_places =
      std::min(limits.connection_places, std::max<size_t>(limits.short_places - 1, 1));
  return limits;
}

}  // namespace raftkv::server
