// Calls the Activity service. All functions block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "activity.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

StatusOr<raftkvpb::RecentResponse> AskRecent(Client* client,
                                             raftkvpb::RecentRequest::Subject subject,
                                             int64_t since_ms = 0,
                                             const std::vector<int64_t>& leases = {});
// With `is_patient`, the command timeout does not end it, since a large store takes minutes.
StatusOr<raftkvpb::SpaceResponse> AskSpace(Client* client, const raftkvpb::SpaceRequest& request,
                                           bool is_patient);
StatusOr<raftkvpb::LocksResponse> AskLocks(Client* client, const std::string& prefix);

// Names the members whose part the answer lacks. Returns kExitFailed if there are any.
int ReportMissing(const raftkvpb::RecentResponse& response, const char* command,
                  const Output& output);

}  // namespace raftkv::tools::ctl
