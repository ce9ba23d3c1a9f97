// Checks a series by restoring all of it.
#pragma once

#include <cstdint>
#include <memory>

#include "backup/catalog.h"
#include "backup/rebuild.h"
#include "backup/survey.h"
#include "common/status.h"

namespace raftkv::backup {

struct Verified {
  Survey survey;                        // what was really restored
  uint64_t copies_compared = 0;         // with the result of replaying up to them
  std::unique_ptr<RebuiltState> state;  // of the last moment; null if nothing could be restored
  bool has_expired = false;             // the whole series was deleted meanwhile
};

// Loads the first full copy, applies every change, and compares the state with each later copy and
// with the newest mark. After a fault it goes on from the next copy. Files that expire meanwhile are
// no fault. Needs room for two states.
StatusOr<Verified> VerifySeries(Place* place, const Series& series, const RebuildOptions& options);

}  // namespace raftkv::backup
