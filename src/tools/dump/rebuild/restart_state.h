// Finds out what a stopped node would serve after a restart, which may be far more than it flushed.
#pragma once

#include <string>

#include "tools/dump/report.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// Replays the log of the directory `path` in a copy, and counts. Returns null if there is nothing to
// replay. Forks, so call it before opening a database.
StatusOr<Json> ForeseeRestart(const std::string& path, const ScratchDirectory& scratch);

// Appends the lines that describe such a result, or {"unknown": WHY}.
void AppendRestart(const Json& restart, std::string* out);

}  // namespace raftkv::tools::dump
