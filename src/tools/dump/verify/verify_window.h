// Checks that the stored state reflects the entries that remain after the start of the log was
// deleted.
#pragma once

#include <string>

#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// The name of the check in the report. verify_replay.h makes the same check in another way.
inline constexpr char kReplay[] = "replay";

// Returns the problem of a state that contradicts its log.
Finding NotMadeByLog(Place place, std::string what);

// Checks a state whose log was cut and so can't be replayed from the start. Walks the log backwards
// from the applied entry, and the revisions with it. An entry that must have changed something must
// match the revision index and the stored value. For an entry that may have changed nothing (a
// transaction, a delete, a retried write) both cases are tried.
void VerifyWindow(store::Engine* engine, const store::AppliedRecord& applied,
                  const LogBounds& bounds, Findings* findings);

}  // namespace raftkv::tools::dump
