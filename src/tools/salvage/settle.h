// Finishes a draft: reports the doubts that the log has not ended, and removes the stand-ins for lost values.
#pragma once

#include "tools/salvage/draft.h"

namespace raftkv::tools::dump {

// A history with gaps would give clients wrong answers, so a state that is to be served is compacted
// if it has any. Otherwise every readable version stays.
enum class Purpose { kReading, kServing };

Status Settle(Purpose purpose, Draft* draft);

}  // namespace raftkv::tools::dump
