// Tells the operator about nodes that hold different histories, and how to keep either one.
#pragma once

#include <vector>

#include "monitor.pb.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Returns at least one finding.
std::vector<Finding> CheckHistories(const raftkvpb::OverviewResponse& overview);

// Also reports automatic restores.
std::vector<Finding> CheckRollbacks(const raftkvpb::OverviewResponse& overview);
// Returns a finding for each folder with data that a member has given up.
std::vector<Finding> CheckSetAside(const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
