// Judges the quotas on prefixes for `raftkvctl doctor`.
#pragma once

#include <vector>

#include "rules.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {

// Returns a warning for each quota that is full or soon will be, and one finding for all others.
std::vector<Finding> JudgeQuotas(const raftkvpb::QuotasResponse& response);
// Asks a member for the quotas if `overview` says that there are any, and judges them. Blocks.
std::vector<Finding> CheckQuotas(Client* client, const raftkvpb::OverviewResponse& overview);

}  // namespace raftkv::tools::ctl
