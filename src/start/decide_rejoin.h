// Holds the part of Decide for a node that needs a running cluster: because it is new to that
// cluster, or because its own data is gone, damaged or no longer wanted.
#pragma once

#include <string>

#include "start/decide.h"

namespace raftkv::start {

// `problem` says why the node can't simply run as the member that it was. It is OK for a newcomer.
Decision DecideRejoin(const Facts& facts, const Status& problem);

// Returns the problem of the founder `self`, which `witness` knows by another directory.
Status ErrLostDirectory(const std::string& witness);

}  // namespace raftkv::start
