// Judges the continuous backup for `raftkvctl doctor`.
#pragma once

#include <vector>

#include "monitor.pb.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Returns at least one finding, the worst first.
std::vector<Finding> CheckBackup(const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
