#include "tools/ctl/sites/site_calls.h"

#include <fmt/core.h>

#include "cluster.grpc.pb.h"
#include "common/formats/moment.h"
#include "common/utf8.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {

std::string CheckSiteArgument(const std::string& name) {
  return !name.empty() && IsUtf8(name) ? "" : "a site needs a name in UTF-8";
}

CallResult ChangeSites(Client* client, const raftkvpb::SiteChange& change,
                       etcdserverpb::MemberAddResponse* response) {
  CallResult result =
      client->Change(Bind<raftkvpb::Sites>(&raftkvpb::Sites::Stub::Change, change, response));
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
    result.error = result.endpoint + " is etcd, which has no sites and no preferred leader";
  }
  return result;
}

const raftkvpb::StandbyLag* FindLag(const raftkvpb::OverviewResponse& overview, uint64_t member) {
  for (const raftkvpb::MemberOverview& each : overview.members()) {
    for (const raftkvpb::StandbyLag& lag : each.report().standbys()) {
      if (lag.id() == member) return &lag;
    }
  }
  return nullptr;
}

std::string DescribeLag(const raftkvpb::StandbyLag& lag) {
  const std::string time = lag.lag_ms() < 10'000
                               ? fmt::format("{:.1f} s", static_cast<double>(lag.lag_ms()) / 1000)
                               : FormatSpan(lag.lag_ms());
  return fmt::format("{} ({} {})", time, lag.entries(), lag.entries() == 1 ? "entry" : "entries");
}

}  // namespace raftkv::tools::ctl
