// Merges small files of changes. A trickle of writes makes one in each round, and each costs a
// request to restore, a line in every listing, and a block on a disk.
//
// Files may overlap, so a merged file is simply added. Its parts are deleted later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "backup/format.h"
#include "backup/full_copy.h"
#include "backup/place/place.h"
#include "common/status.h"

namespace raftkv::backup {

struct MergeLimits {
  size_t files_min = 32;
  // A merged file below this stored size is merged again, so this bounds what is written twice.
  uint64_t small_bytes = 64 << 10;
  uint64_t merged_bytes = 4 << 20;  // before compression
};

// Merges each long run of small files in `chain`, which must have no gap. Returns an entry up to
// which nothing is left to merge, or none.
StatusOr<Index> MergeSmallFiles(Place* place, const std::string& series,
                                std::span<const ChangesFile> chain, const MergeLimits& limits,
                                const OnBytesRead& on_read);

// Returns those of `files` whose entries are all in another file among `intact`. Both are in order.
std::vector<ChangesFile> CoveredFiles(const std::vector<ChangesFile>& files,
                                      const std::vector<ChangesFile>& intact);

}  // namespace raftkv::backup
