#include "server/replica/member_rules.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "common/url.h"

namespace raftkv::server {
namespace {

// Whether another member than `self` has one of the addresses.
bool UrlIsTaken(const Membership& membership, NodeId self, const std::vector<std::string>& urls) {
  for (const auto& [id, info] : membership.info) {
    if (id == self || !membership.Contains(id)) continue;
    for (const std::string& url : urls) {
      if (std::ranges::find(info.peer_urls, url) != info.peer_urls.end()) return true;
    }
  }
  return false;
}

// Returns the details for the member at `urls`, as a recovery or a restore has recorded them, if it has.
MemberInfo LeftOutAt(const Membership& members, const std::vector<std::string>& urls) {
  for (const auto& [id, info] : members.info) {
    if (members.Contains(id) || !info.has_placement() ||
        !std::ranges::is_permutation(info.peer_urls, urls)) {
      continue;
    }
    return {urls, /*promote=*/!info.returns_as_learner, info.site, info.leader_priority};
  }
  return {urls, /*promote=*/true};
}

StatusOr<Membership> Readmit(const ClusterView& view, NodeId fresh,
                             const std::vector<std::string>& peer_urls) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> urls, CheckPeerUrls(peer_urls));
  return AddLearner(view.membership, fresh, LeftOutAt(view.membership, urls), SIZE_MAX);
}

}  // namespace

StatusOr<std::vector<std::string>> CheckPeerUrls(const std::vector<std::string>& urls) {
  std::vector<std::string> out;
  for (const std::string& text : urls) {
    const StatusOr<Url> url = ParseReachableUrl(text);
    if (!url.ok()) return ErrBadMemberUrls();
    out.push_back(url->ToString());
  }
  if (out.empty()) return ErrBadMemberUrls();
  return out;
}

StatusOr<Membership> AddLearner(Membership members, NodeId id, MemberInfo added,
                                size_t learners_max) {
  if (members.Contains(id) || members.removed.contains(id)) return ErrMemberExists();
  if (UrlIsTaken(members, id, added.peer_urls)) return ErrPeerUrlExists();
  // Removed members have no order, so only one at each address may have a placement.
  for (auto& [former, info] : members.info) {
    if (std::ranges::is_permutation(info.peer_urls, added.peer_urls)) info.ClearPlacement();
  }
  members.learners.insert(id);
  members.info[id] = std::move(added);
  const auto counted = std::ranges::count_if(
      members.learners, [&members](NodeId learner) { return !members.IsStandby(learner); });
  if (!members.IsStandby(id) && static_cast<size_t>(counted) > learners_max)
    return ErrTooManyLearners();
  return members;
}

StatusOr<Membership> AddMember(const ClusterView& view, NodeId id,
                               const std::vector<std::string>& peer_urls, bool learner,
                               size_t learners_max) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> urls, CheckPeerUrls(peer_urls));
  MemberInfo added = LeftOutAt(view.membership, urls);
  if (learner || added.site.empty()) added.promote = !learner;
  return AddLearner(view.membership, id, std::move(added), learners_max);
}

StatusOr<Membership> RemoveMember(const ClusterView& view, NodeId id) {
  Membership target = view.membership;
  if (!target.Contains(id)) return ErrMemberNotFound();
  target.voters.erase(id);
  target.learners.erase(id);
  target.removed.insert(id);  // its URLs stay: who comes back with them is told
  if (target.info.contains(id)) target.info[id].ClearPlacement();
  return target;
}

StatusOr<Membership> UpdateMember(const ClusterView& view, NodeId id,
                                  const std::vector<std::string>& peer_urls) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> urls, CheckPeerUrls(peer_urls));
  Membership target = view.membership;
  if (!target.Contains(id)) return ErrMemberNotFound();
  if (UrlIsTaken(target, id, urls)) return ErrPeerUrlExists();
  target.info[id].peer_urls = urls;
  return target;
}

StatusOr<Membership> PromoteMember(const ClusterView& view, NodeId id) {
  Membership target = view.membership;
  if (!target.Contains(id)) return ErrMemberNotFound();
  if (!target.IsLearner(id)) return ErrNotLearner();
  if (!view.caught_up.contains(id)) return ErrLearnerNotReady();
  target.learners.erase(id);
  target.voters.insert(id);
  target.info[id].promote = false;
  return target;
}

StatusOr<Membership> ReplaceInPlace(const ClusterView& view, NodeId old, NodeId fresh) {
  RAFTKV_ASSIGN_OR_RETURN(Membership target, RemoveMember(view, old));
  if (Mutated(Mutation::kHealSameId)) target.removed.erase(fresh = old);
  if (fresh.none() || target.Contains(fresh) || target.removed.contains(fresh)) {
    return ErrMemberExists();
  }
  MemberInfo info = view.membership.InfoOf(old);
  if (info.peer_urls.empty()) return ErrBadMemberUrls();
  (Mutated(Mutation::kHealAsVoter) ? target.voters : target.learners).insert(fresh);
  info.promote = view.membership.IsMeantToVote(old);
  target.info[fresh] = std::move(info);
  return target;
}

StatusOr<Membership> HealMember(const ClusterView& view, const HealRequest& request) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> urls, CheckPeerUrls(request.peer_urls));
  if (view.membership.Contains(request.fresh)) return Status(Code::kAlreadyExists, "it is done");
  size_t former_members = 0;
  bool is_left_behind = false;
  bool has_come_back = false;  // after the recovery, and was then removed
  for (const auto& [id, info] : view.membership.info) {
    if (!std::ranges::is_permutation(info.peer_urls, urls)) continue;
    if (!view.membership.Contains(id)) {
      ++former_members;
      is_left_behind = is_left_behind || request.left_behind.Contains(id);
      has_come_back = has_come_back || !request.left_behind.info.contains(id);
    } else if (id != request.running_as && view.active.contains(id)) {
      return Status(Code::kUnavailable, "the member with these peer URLs is still running");
    } else {
      return ReplaceInPlace(view, id, request.fresh);
    }
  }
  if ((request.was_left_out && former_members > 0) || (is_left_behind && !has_come_back) ||
      LeftOutAt(view.membership, urls).has_placement()) {
    return Readmit(view, request.fresh, urls);
  }
  return Status(Code::kNotFound, former_members > 0
                                     ? "the member with these peer URLs was removed on purpose"
                                     : "no member has exactly these peer URLs");
}

StatusOr<Membership> AdmitInPlace(const ClusterView& view,
                                  const std::vector<std::string>& peer_urls, NodeId fresh) {
  for (const auto& [id, info] : view.membership.info) {
    if (view.membership.Contains(id) && std::ranges::is_permutation(info.peer_urls, peer_urls)) {
      return ReplaceInPlace(view, id, fresh);
    }
  }
  return Readmit(view, fresh, peer_urls);
}

StatusOr<Membership> AdmitInPlaceOf(const ClusterView& view,
                                    const std::vector<std::string>& peer_urls, NodeId old,
                                    NodeId fresh) {
  const bool is_as_seen = old.none() ? !UrlIsTaken(view.membership, NodeId(), peer_urls)
                                     : view.membership.Contains(old);
  if (!is_as_seen) return Status(Code::kUnavailable, "the members have just changed");
  return AdmitInPlace(view, peer_urls, fresh);
}

NodeId LearnerToPromote(const ClusterView& view) {
  for (const NodeId id : view.membership.learners) {
    const auto info = view.membership.info.find(id);
    if (info == view.membership.info.end() || !info->second.promote) continue;
    if (PromoteMember(view, id).ok()) return id;
  }
  return NodeId();
}

}  // namespace raftkv::server
