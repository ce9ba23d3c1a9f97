// Tells `raftkvctl doctor` who holds the connections of a member that has run out of them.
#pragma once

#include <vector>

#include "monitor.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Returns a warning for each such member. Only then does it ask for the clients, which blocks.
std::vector<Finding> CheckConnections(Client* client, const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
