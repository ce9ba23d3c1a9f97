// Predicts what a node would find if it started on a directory.
#pragma once

#include <string>

#include "common/status.h"
#include "datadir/recovery.h"
#include "store/engine/engine.h"

namespace raftkv::tools::dump {

// Checks whether a node would start on the data directory `path`, whose database is `engine`. Runs
// the same checks as a start does once the database is open, and reads the whole log. An error says
// why the node would not start. kFailedPrecondition means that it must not start, though nothing is
// damaged.
StatusOr<datadir::Recovered> ForeseeStart(const std::string& path, store::Engine* engine);

}  // namespace raftkv::tools::dump
