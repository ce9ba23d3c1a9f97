#include "server/replica/site_rules.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/text.h"
#include "common/utf8.h"

namespace raftkv::server {
namespace {

Status CheckSiteName(const std::string& site) {
  const auto is_forbidden = [](unsigned char c) { return c < ' ' || c == 0x7f || c == ','; };
  if (site.size() <= kSiteNameBytesMax && IsUtf8(site) && std::ranges::none_of(site, is_forbidden))
    return Status::Ok();
  return InvalidArgument(fmt::format(
      "raftkv: a site's name is text of at most {} bytes, without commas and control characters",
      kSiteNameBytesMax));
}

// The first version kept the addresses only in the flags, and an entry without any would hide those.
Status ErrMemberWithoutUrls(NodeId id) {
  return InvalidArgument(fmt::format(
      "raftkv: the cluster has not recorded the peer URLs of member {:x}; first give them with "
      "raftkvctl member update",
      id.value()));
}

uint8_t LowestPriorityAt(const Membership& members, const std::string& site) {
  const std::set<NodeId> there = members.MembersAt(site);
  const auto priority = [&members](NodeId id) { return members.InfoOf(id).leader_priority; };
  return there.empty() ? 0 : priority(std::ranges::min(there, {}, priority));
}

std::string NameInErrors(const SiteSwitch& request, NodeId id) {
  const auto name = request.names.find(id);
  return name != request.names.end() ? name->second : fmt::format("member {:x}", id.value());
}

// Returns why a member can't be counted on as a voter now, or "".
std::string FindObstacle(const ClusterView& view, NodeId id) {
  if (!view.active.contains(id)) return "does not respond";
  if (IsReadyToVote(view, id)) return "";
  return view.caught_up.contains(id) ? "is unhealthy or still applying entries"
                                     : "has not caught up";
}

// Returns the members of the sites that are to vote.
StatusOr<std::set<NodeId>> FindNewVoters(const Membership& members, const SiteSwitch& request) {
  std::set<NodeId> chosen;
  for (const std::string& site : request.sites) {
    RAFTKV_RETURN_IF_ERROR(CheckSiteName(site));
    std::set<NodeId> there = members.MembersAt(site);
    if (site.empty() || there.empty()) {
      return Status(Code::kNotFound,
                    "raftkv: no member is at the site '" + site + "'; see raftkvctl site list");
    }
    chosen.merge(there);
  }
  if (chosen.empty()) return InvalidArgument("raftkv: name the site that is to vote");
  for (const NodeId id : members.MembersAt("")) {
    if (!members.IsMeantToVote(id)) continue;
    return InvalidArgument("raftkv: the voter " + NameInErrors(request, id) +
                           " has no site; give it one with raftkvctl site set");
  }
  return chosen;
}

}  // namespace

StatusOr<Membership> SetSite(const ClusterView& view, const std::set<NodeId>& members,
                             const std::string& site) {
  RAFTKV_RETURN_IF_ERROR(CheckSiteName(site));
  Membership target = view.membership;
  for (const NodeId id : members) {
    if (!target.Contains(id)) return ErrMemberNotFound();
    if (!target.info.contains(id)) return ErrMemberWithoutUrls(id);
    target.info[id].site = site;
  }
  return target;
}

StatusOr<Membership> AddToSite(const ClusterView& view, const NewSiteMember& added,
                               size_t learners_max) {
  RAFTKV_RETURN_IF_ERROR(CheckSiteName(added.site));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> urls, CheckPeerUrls(added.peer_urls));
  const Membership& members = view.membership;
  const auto has_site = [&members](NodeId id) { return !members.InfoOf(id).site.empty(); };
  // Otherwise a member for the voters' own site would become a standby.
  if (!added.site.empty() && std::ranges::none_of(members.voters, has_site)) {
    return InvalidArgument(
        "raftkv: the voters have no site yet; first name theirs with raftkvctl site set");
  }
  MemberInfo info{urls, !added.is_learner && members.IsActive(added.site), added.site,
                  added.leader_priority};
  if (info.leader_priority == 0) info.leader_priority = LowestPriorityAt(members, added.site);
  return AddLearner(members, added.id, std::move(info), learners_max);
}

bool IsReadyToVote(const ClusterView& view, NodeId id) {
  return view.caught_up.contains(id) && !view.unfit.contains(id);
}

StatusOr<Membership> SwitchSites(const ClusterView& view, const SiteSwitch& request) {
  const Membership& now = view.membership;
  RAFTKV_ASSIGN_OR_RETURN(const std::set<NodeId> chosen, FindNewVoters(now, request));
  Membership target = now;
  target.voters.clear();
  target.learners.clear();
  std::vector<std::string> obstacles;
  for (const NodeId id : now.All()) {
    const std::string obstacle = chosen.contains(id) ? FindObstacle(view, id) : "";
    if (!obstacle.empty()) obstacles.push_back(NameInErrors(request, id) + " " + obstacle);
    const bool votes = chosen.contains(id) && (obstacle.empty() || now.voters.contains(id));
    (votes ? target.voters : target.learners).insert(id);
    if (target.info.contains(id)) target.info[id].promote = chosen.contains(id) && !votes;
  }
  for (auto& [id, info] : target.info) {
    if (!now.Contains(id) && !info.site.empty())
      info.returns_as_learner = !request.sites.contains(info.site);
  }
  // A repeated request must succeed, whatever has failed since the first one.
  if (obstacles.empty() || target == now) return target;
  const bool has_majority = 2 * obstacles.size() < chosen.size();
  if (has_majority && request.is_forced) return target;
  return Status(
      Code::kFailedPrecondition,
      "raftkv: the site is not ready, so no vote was moved: " + raftkv::Join(obstacles, ", ") +
          (has_majority ? ". To go on with the other members, add --force"
                        : ". Without a majority there, the cluster would stop"));
}

StatusOr<Membership> PreferLeaders(const ClusterView& view,
                                   const std::vector<std::set<NodeId>>& ranks) {
  if (ranks.size() > UINT8_MAX) return InvalidArgument("raftkv: too many preferred leaders");
  Membership target = view.membership;
  for (auto& [id, info] : target.info) info.leader_priority = 0;
  for (size_t rank = 0; rank < ranks.size(); ++rank) {
    for (const NodeId id : ranks[rank]) {
      if (!target.Contains(id)) return ErrMemberNotFound();
      if (!target.info.contains(id)) return ErrMemberWithoutUrls(id);
      uint8_t& priority = target.info[id].leader_priority;
      priority = std::max(priority, static_cast<uint8_t>(ranks.size() - rank));
    }
  }
  // Members that a recovery has left out come back with the lowest priority at their site.
  for (auto& [id, info] : target.info) {
    if (!target.Contains(id) && !info.site.empty())
      info.leader_priority = LowestPriorityAt(target, info.site);
  }
  return target;
}

}  // namespace raftkv::server
