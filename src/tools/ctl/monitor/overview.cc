#include "tools/ctl/monitor/overview.h"

#include <algorithm>

#include "monitor.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {

CallResult FetchOverview(Client* client, raftkvpb::OverviewResponse* overview) {
  const raftkvpb::OverviewRequest request;
  CallResult result =
      client->Read(Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Overview, request, overview));
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
    result.error =
        result.endpoint + " is etcd or an older raftkv; use 'raftkvctl status --cluster'";
  }
  return result;
}

std::string NameOf(const raftkvpb::MemberOverview& member) {
  const std::string& name = member.member().name();
  return name.empty() ? IdText(member.member().id()) : EscapeText(name);
}

bool Leads(const raftkvpb::MemberOverview& member) {
  return member.report().status().leader() == member.member().id();
}

uint64_t EntriesBehind(const raftkvpb::OverviewResponse& overview,
                       const raftkvpb::MemberOverview& member) {
  const uint64_t applied = member.report().status().raftappliedindex();
  uint64_t committed = applied;
  for (const raftkvpb::MemberOverview& each : overview.members()) {
    if (Leads(member) && &each != &member) continue;  // the others may have answered later
    committed = std::max(committed, each.report().status().raftindex());
  }
  return committed - applied;
}

double MetricOf(const raftkvpb::MemberOverview& member, const std::string& name) {
  const auto found = member.report().metrics().find(name);
  return found == member.report().metrics().end() ? 0 : found->second;
}

std::optional<double> P99Ms(const raftkvpb::Durations& now, const raftkvpb::Durations& before) {
  if (now.total() <= before.total()) return std::nullopt;
  const double rank = 0.99 * static_cast<double>(now.total() - before.total());
  double from = 0;
  double below = 0;
  for (int i = 0; i < std::min(now.counts_size(), now.seconds_size()); ++i) {
    const auto count =
        static_cast<double>(now.counts(i) - (i < before.counts_size() ? before.counts(i) : 0));
    // Like Prometheus, assume that the samples are spread evenly within a bucket.
    if (count >= rank)
      return 1000 * (from + (now.seconds(i) - from) * (rank - below) / (count - below));
    from = now.seconds(i);
    below = count;
  }
  return 1000 * from;
}

}  // namespace raftkv::tools::ctl
