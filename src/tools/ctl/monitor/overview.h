// Fetches and interprets the overview of a cluster (proto/monitor.proto), for `top` and `doctor`.
#pragma once

#include <optional>
#include <string>

#include "monitor.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Asks any endpoint for the reports of all members. Blocks.
CallResult FetchOverview(Client* client, raftkvpb::OverviewResponse* overview);
// Works like FetchOverview, and then asks the members without a report at their client URLs. So a member
// that is cut off from the others is not taken for one that is down. Such a member keeps its `error`.
CallResult FetchWholeOverview(Client* client, raftkvpb::OverviewResponse* overview);

// Returns a member's name, or its id if it has never started.
std::string NameOf(const raftkvpb::MemberOverview& member);

// Returns whether the member says that it leads.
bool Leads(const raftkvpb::MemberOverview& member);

// Returns whether the member waits for `raftkvctl upgrade finalize`.
bool HoldsUpgrade(const raftkvpb::MemberOverview& member);

// Returns how many committed entries a member has yet to apply. The member must have answered.
uint64_t EntriesBehind(const raftkvpb::OverviewResponse& overview,
                       const raftkvpb::MemberOverview& member);

// Returns the value of a metric, or 0 if the member has not reported it.
double MetricOf(const raftkvpb::MemberOverview& member, const std::string& name);

// Estimates the time, in ms, within which 99% of the samples since `before` ended. Returns nothing
// if there were none.
std::optional<double> P99Ms(const raftkvpb::Durations& now, const raftkvpb::Durations& before = {});

}  // namespace raftkv::tools::ctl
