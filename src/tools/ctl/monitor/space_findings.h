// Looks ahead for `doctor`: whether history is compacted, when a disk will be full, and why.
//
// No finding here is a problem, because a forecast must not change doctor's exit code.
#pragma once

#include <vector>

#include "common/status.h"
#include "monitor.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Asks how fast the data grows, unless `overview` shows that this would have to wait. Blocks. An
// error says why the growth is not known.
Growth FetchGrowth(Client* client, const raftkvpb::OverviewResponse& overview);

// Each returns one finding.
Finding CheckCompaction(const raftkvpb::OverviewResponse& overview, const Growth& growth);
Finding CheckForecast(const raftkvpb::OverviewResponse& overview, const Growth& growth);

// Returns nothing unless a member's data is near its --quota-backend-bytes.
std::vector<Finding> CheckBackendQuota(const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
