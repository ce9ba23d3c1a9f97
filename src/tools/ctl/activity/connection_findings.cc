#include "tools/ctl/activity/connection_findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "common/formats/terminal.h"
#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/monitor/overview.h"

namespace raftkv::tools::ctl {
namespace {

// A user who is not root gets only its own rows, so this speaks of the listed clients.
std::string LargestHolderText(const raftkvpb::RecentResponse& recent, const std::string& member) {
  std::map<std::string, uint64_t> held;
  for (const raftkvpb::ClientLoad& load : recent.clients()) {
    if (load.member() == EscapeControls(member))
      held[ClientText(load.client())] += load.connections();
  }
  const auto largest =
      std::ranges::max_element(held, {}, [](const auto& each) { return each.second; });
  if (largest == held.end()) return "";
  return fmt::format("; of the clients that you may see, {} now holds the most, {}", largest->first,
                     largest->second);
}

}  // namespace

std::vector<Finding> CheckConnections(Client* client, const raftkvpb::OverviewResponse& overview) {
  std::vector<Finding> findings;
  std::optional<StatusOr<raftkvpb::RecentResponse>> recent;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    const double times = MetricOf(member, "raftkv_connections_at_limit_total");
    if (times == 0) continue;
    if (!recent) recent = AskRecent(client, raftkvpb::RecentRequest::CLIENTS);
    findings.push_back(
        {Finding::Level::kWarning, "connections",
         fmt::format("since {} started, {:.0f} new connections have found it at a limit{}",
                     NameOf(member), times,
                     recent->ok() ? LargestHolderText(**recent, member.member().name()) : ""),
         "Look for a leak with 'raftkvctl clients' and 'raftkvctl events'. Otherwise raise the "
         "limit of open files, or of memory."});
  }
  return findings;
}

}  // namespace raftkv::tools::ctl
