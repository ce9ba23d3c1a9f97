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

// Deletes these files, and older series of the same cluster that ended before that time. Those of
// other clusters stay, also if this one was restored from them.
Status DeleteExpired(Place* place, const Series& series, uint64_t retention_ms);

// Returns whether the newest full copy and the files after it lead to the end of the series.
bool IsWholeAtEnd(const Series& series);

}  // namespace raftkv::backup
