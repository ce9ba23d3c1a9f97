// Deletes the files that no restore within the retention needs.
//
// Ages are taken from the cluster's clock, which never jumps, so a wrong wall clock deletes nothing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

// Returns the paths in the series that is being written which are not needed to restore the moments
// of the last `retention_ms`, in an order in which they may be deleted.
std::vector<std::string> ExpiredFiles(const Series& series, uint64_t retention_ms);

// Deletes these files, and earlier series of the same history and log that ended before that time.
// All others stay: those without an id, and those of ancestors too. `series` must be the one that
// the caller's Shipper writes.
Status DeleteExpired(Place* place, const Series& series, uint64_t retention_ms);

// Returns whether the newest full copy and the files after it lead to the end of the series.
bool IsWholeAtEnd(const Series& series);

}  // namespace raftkv::backup
