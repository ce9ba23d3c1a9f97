// Simulates how fast a cluster is. The machines are those of every other run, but the work of their
// members takes no random time: each member has one processor and one disk, which are busy for as
// long as the scenario's costs say. Links have a delay, and no other limit.
#pragma once

#include <vector>

#include "sim/timed/scenario.h"

namespace raftkv::sim {

// Returns a result for each group of clients, or kDeadlineExceeded if member 0 can't become leader.
StatusOr<std::vector<GroupResult>> RunTimed(const Scenario& scenario);

}  // namespace raftkv::sim
