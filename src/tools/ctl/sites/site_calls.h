// Makes the calls about sites that several subcommands need.
#pragma once

#include <cstdint>
#include <string>

#include "cluster.pb.h"
#include "monitor.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Returns what is wrong with the name of a site on the command line, or "". The leader checks the rest.
std::string CheckSiteArgument(const std::string& name);

// Sends the change once.
CallResult ChangeSites(Client* client, const raftkvpb::SiteChange& change,
                       etcdserverpb::MemberAddResponse* response);

// Returns what the leader has reported of a standby, or null if it has not.
const raftkvpb::StandbyLag* FindLag(const raftkvpb::OverviewResponse& overview, uint64_t member);

// Returns a text such as "0.2 s (14 entries)".
std::string DescribeLag(const raftkvpb::StandbyLag& lag);

}  // namespace raftkv::tools::ctl
