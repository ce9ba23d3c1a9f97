// Checks the applied state for `verify`: every record of its column family, and whether the records
// agree with each other.
#pragma once

#include <optional>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// Reads everything once, and the versions once more if they and the revision index disagree. What
// can't be read is reported and skipped.
void VerifyKv(store::Engine* engine, Findings* findings);

// Returns whether `raftkvctl migrate` is still copying another cluster into this state.
bool IsUnfinishedCopy(store::Engine* engine);

}  // namespace raftkv::tools::dump
