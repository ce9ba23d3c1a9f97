// Makes doctor's findings about sites and the preferred leader.
#pragma once

#include <vector>

#include "monitor.pb.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Returns none for a cluster that has neither.
std::vector<Finding> CheckSites(const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
