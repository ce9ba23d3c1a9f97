// Judges a change of members or sites by who would be left and alive. This is the only such rule:
// the functions that compute the changes (member_rules.h, site_rules.h) don't look at the quorum.
#pragma once

#include <map>
#include <set>
#include <string>

#include "server/replica/member_rules.h"

namespace raftkv::server {

// Says how careful the leader is with a change. By default it only keeps the quorum, as etcd does.
struct ChangeTerms {
  // A member that heals itself, and can keep its vote until the others can spare it.
  NodeId can_wait = {};
  // The change is only judged, because a person wants to be asked if it leaves the cluster less safe.
  bool is_preview = false;
  // For a preview: the members whose data is known to be wrong, and what to call the members.
  std::set<NodeId> damaged = {};
  std::map<NodeId, std::string> names = {};
};

// The code of a preview's verdict that the cluster would be less safe.
inline constexpr Code kLessSafe = Code::kOutOfRange;

// Returns OK if the cluster may go from `view.membership` to `target`. Otherwise:
// - etcd's error, if the voters that are alive would be no majority;
// - kUnavailable, if `terms.can_wait` has to;
// - for a preview, kLessSafe with the voters before and after, if the cluster would survive fewer
//   failures, or be left with one copy of its data. Members that are down or damaged are lost already.
//
// Members in `view.awaited` count as alive before the change and as down after it, so an OK holds
// whatever they turn out to be.
Status JudgeChange(const ClusterView& view, const Membership& target,
                   const ChangeTerms& terms = {});

}  // namespace raftkv::server
