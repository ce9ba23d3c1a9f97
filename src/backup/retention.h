// Deletes the files that no restore within the retention needs.
//
// Ages are taken from the cluster's clock, which never jumps, so a wrong wall clock deletes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

struct Retention {
  uint64_t ms = 0;
  // Is asked about a copy before the older ones are given up for it.
  std::function<bool(const FullCopy&)> is_intact = [](const FullCopy&) { return true; };
  // The series that this member has seen its cluster write. That is the only proof of ownership for
  // one that it can no longer read, because it has another key or was archived, or that has no id.
  std::set<std::string> seen = {};
};

// Returns the paths in the series that is being written which are not needed to restore the moments
// within the retention, in an order in which they may be deleted.
std::vector<std::string> ExpiredFiles(const Series& series, const Retention& retention);

// Deletes these files, and those of `others` that are of the same history and log and ended before
// that time. All others stay, those of ancestors too. `series` must be the
// one that the caller's Shipper writes. The outlines in `others` may be old.
Status DeleteExpired(Place* place, const Series& series, const std::vector<Series>& others,
                     const Retention& retention);

}  // namespace raftkv::backup
