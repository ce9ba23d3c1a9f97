// Decides which changes of sites and of the preferred leader are allowed, and computes the new
// configuration.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "server/replica/member_rules.h"

namespace raftkv::server {

inline constexpr size_t kSiteNameBytesMax = 64;

// Gives members a site, or none if `site` is empty. No vote moves.
StatusOr<Membership> SetSite(const ClusterView& view, const std::set<NodeId>& members,
                             const std::string& site);

struct NewSiteMember {
  NodeId id;
  std::vector<std::string> peer_urls;
  std::string site;             // may be empty
  bool is_learner = false;      // even if its site is active
  uint8_t leader_priority = 0;  // 0: the lowest at its site
};

// Works like AddMember. The member gets a vote only if its site is active.
StatusOr<Membership> AddToSite(const ClusterView& view, const NewSiteMember& added,
                               size_t learners_max);

// Returns whether this learner could vote now without slowing the cluster down.
bool IsReadyToVote(const ClusterView& view, NodeId id);

struct SiteSwitch {
  std::set<std::string> sites;
  // If set, a majority of their members is enough. The others get their votes once they have caught up.
  bool is_forced = false;
  std::map<NodeId, std::string> names = {};  // for errors
};

// Returns the configuration in which the members of these sites vote, and all others are their standby.
// Returns kFailedPrecondition while members of these sites are not ready.
StatusOr<Membership> SwitchSites(const ClusterView& view, const SiteSwitch& request);

// Gives the first of `ranks` the highest priority for leadership. Members in none of them get the lowest.
StatusOr<Membership> PreferLeaders(const ClusterView& view,
                                   const std::vector<std::set<NodeId>>& ranks);

}  // namespace raftkv::server
