// Works out how far a state had come, when its applied record is lost or may be an old one.
#pragma once

#include "tools/salvage/remains/log_remains.h"
#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

// Sets the state's applied record from its newest change, and from the entry of the log that made it.
Status GuessApplied(const LogRemains& log, StateRemains* state);

}  // namespace raftkv::tools::dump
