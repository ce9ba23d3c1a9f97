#include "tools/ctl/sites/site_findings.h"

#include <algorithm>
#include <map>
#include <string>

#include "common/formats/terminal.h"
#include "common/text.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/sites/site_calls.h"

namespace raftkv::tools::ctl {
namespace {

struct SiteMembers {
  std::vector<const raftkvpb::MemberOverview*> voters;
  std::vector<const raftkvpb::MemberOverview*> standbys;
};
using SitesByName = std::map<std::string, SiteMembers>;

std::string NamesOf(const std::vector<const raftkvpb::MemberOverview*>& members) {
  std::vector<std::string> names;
  names.reserve(members.size());
  for (const raftkvpb::MemberOverview* member : members) names.push_back(NameOf(*member));
  return Join(names, ", ");
}

Finding CheckLossOfSite(const SitesByName& sites, bool has_leader) {
  using enum Finding::Level;
  size_t voters = 0;
  for (const auto& [name, site] : sites) voters += site.voters.size();
  std::vector<std::string> fatal;
  std::vector<std::string> standbys;
  for (const auto& [name, site] : sites) {
    if (site.voters.empty() && !site.standbys.empty()) standbys.push_back(name);
    if (!site.voters.empty() && 2 * site.voters.size() >= voters) fatal.push_back(name);
  }
  if (fatal.empty())
    return {kOk, "sites", "the cluster keeps its quorum if any one site is lost", ""};
  const std::string fact =
      "the loss of the site " + Join(fatal, " or ") + " would stop the cluster";
  if (fatal.size() > 1 && !has_leader) {
    return {kWarning, "sites", fact,
            "If a switch was interrupted, it needs a majority at each site. Start their members "
            "or, if one "
            "site is lost, run 'raftkvctl recover' at the other."};
  }
  if (fatal.size() > 1) {
    return {kWarning, "sites", fact,
            "Let only one of them vote, with 'raftkvctl site switch NAME', or add a voter at a "
            "third site."};
  }
  if (standbys.empty()) {
    return {kWarning, "sites", fact + ", and no site is a standby",
            "Start the members of the other site, or add some with 'raftkvctl member add --site'. "
            "If they vote, use 'raftkvctl site switch'."};
  }
  return {kOk, "sites", fact + ", until " + Join(standbys, " or ") + " takes over", ""};
}

// A takeover begins with the standby that has most, so that one's lag is what would be lost.
Finding CheckStandbyLag(const raftkvpb::OverviewResponse& overview, const std::string& name,
                        const SiteMembers& site) {
  using enum Finding::Level;
  constexpr int64_t kLagMaxMs = 5000;
  const raftkvpb::StandbyLag* least = nullptr;
  std::vector<const raftkvpb::MemberOverview*> unready;
  bool is_reported = false;
  for (const raftkvpb::MemberOverview* member : site.standbys) {
    const raftkvpb::StandbyLag* const lag = FindLag(overview, member->member().id());
    is_reported = is_reported || lag != nullptr;
    if (lag == nullptr || !lag->is_ready()) unready.push_back(member);
    if (lag != nullptr && lag->is_heard() &&
        (least == nullptr || lag->entries() < least->entries()))
      least = lag;
  }
  if (!is_reported) {
    return NotChecked(
        "standby", "no leader has reported the lag of " + name,
        "If the active site is lost, run 'raftkvctl recover' on a machine of " + name + ".");
  }
  if (least == nullptr) {
    return {
        kProblem, "standby", "the leader hears no member of " + name,
        "It gets no writes, so a takeover would lose them. Start its members, or repair the link."};
  }
  const std::string fact = name + " is " + DescribeLag(*least) + " behind";
  if (least->lag_ms() > kLagMaxMs) {
    return {kWarning, "standby", fact,
            "A takeover would lose those writes. Check the link and the disks there."};
  }
  if (!unready.empty()) {
    return {
        kWarning, "standby", fact + ", but not ready for a switch: " + NamesOf(unready),
        "A member is ready when it runs, is healthy and has caught up; see 'raftkvctl site list'."};
  }
  return {kOk, "standby", fact + ", and ready for a switch", ""};
}

std::vector<Finding> CheckPreferredLeader(const raftkvpb::OverviewResponse& overview) {
  const auto& members = overview.members();
  const auto priority = [](const raftkvpb::MemberOverview& each) {
    return each.member().islearner() ? 0 : each.member().leader_priority();
  };
  const auto leader = std::ranges::find_if(members, Leads);
  if (leader == members.end()) return {};
  const auto& preferred = *std::ranges::max_element(members, {}, priority);
  if (priority(preferred) == 0) return {};
  if (priority(preferred) == priority(*leader))
    return {{Finding::Level::kOk, "leader", NameOf(*leader) + " leads, and is preferred", ""}};
  return {{Finding::Level::kWarning, "leader",
           NameOf(*leader) + " leads, although " + NameOf(preferred) + " is preferred",
           "That member takes over once it has been healthy for a while. After 'raftkvctl "
           "move-leader', run 'raftkvctl prefer-leader' again."}};
}

}  // namespace

std::vector<Finding> CheckSites(const raftkvpb::OverviewResponse& overview) {
  SitesByName sites;
  for (const raftkvpb::MemberOverview& each : overview.members()) {
    SiteMembers& site = sites[EscapeControls(each.member().site())];
    if (!each.member().islearner()) site.voters.push_back(&each);
    if (each.member().is_standby()) site.standbys.push_back(&each);
  }
  std::vector<Finding> findings = CheckPreferredLeader(overview);
  const SiteMembers unplaced = sites[""];
  sites.erase("");
  if (sites.empty()) return findings;
  findings.push_back(unplaced.voters.empty()
                         ? CheckLossOfSite(sites, std::ranges::any_of(overview.members(), Leads))
                         : Finding{Finding::Level::kWarning, "sites",
                                   "these voters have no site: " + NamesOf(unplaced.voters),
                                   "It is not known which site's loss would stop the cluster. Use "
                                   "'raftkvctl site set'."});
  for (const auto& [name, site] : sites) {
    if (site.standbys.empty()) continue;
    findings.push_back(
        site.voters.empty()
            ? CheckStandbyLag(overview, name, site)
            : Finding{
                  Finding::Level::kWarning, "sites",
                  name + " is active, but these members have no vote: " + NamesOf(site.standbys),
                  "'raftkvctl site switch' gives all members of a site the same role."});
  }
  return findings;
}

}  // namespace raftkv::tools::ctl
