// Computes the new configuration for each change of members, with etcd's checks of the request.
// Whether the cluster can afford the change is judged in change_safety.h.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"

namespace raftkv::server {

// Holds what a leader knows when it decides about a change.
struct ClusterView {
  Membership membership;        // in force
  std::set<NodeId> active;      // nodes that have responded, including the leader itself
  std::set<NodeId> caught_up;   // members that can vote without holding up commits
  std::set<NodeId> awaited;     // have not responded yet, but are not silent for long either
  std::set<NodeId> unfit = {};  // sick, or far behind in applying (HealthJudge::IsFit)
  std::set<NodeId> stuck = {};  // they respond, but their work hangs
};

// Returns the configuration with the new member, or why the change is refused. A new voter is first
// added as a learner and promoted once it has caught up, so that a member that never starts can't
// cost the cluster its majority. One that a recovery has left out gets its site back, and with it its
// role. Standbys don't count towards `learners_max`.
StatusOr<Membership> AddMember(const ClusterView& view, NodeId id,
                               const std::vector<std::string>& peer_urls, bool learner,
                               size_t learners_max);
StatusOr<Membership> RemoveMember(const ClusterView& view, NodeId id);
StatusOr<Membership> UpdateMember(const ClusterView& view, NodeId id,
                                  const std::vector<std::string>& peer_urls);
StatusOr<Membership> PromoteMember(const ClusterView& view, NodeId id);

// Returns the configuration in which the learner `fresh` has the peer URLs of `old`, which is removed.
// A member that has lost its data may have forgotten votes and acknowledgements, so it must not come
// back under its id. The new one is promoted once it has caught up, unless the old one was a learner
// by choice.
StatusOr<Membership> ReplaceInPlace(const ClusterView& view, NodeId old, NodeId fresh);

// Holds what a node without usable data asks of the leader.
struct HealRequest {
  std::vector<std::string> peer_urls;
  NodeId fresh;
  bool was_left_out = false;  // the cluster was recovered from a lost majority without this node
  Membership left_behind;     // the configuration before that recovery, if this member knows it
  NodeId running_as;          // set if the node can go on as this member until it is its turn
};

// Works like ReplaceInPlace, for the member that has these URLs. Returns kAlreadyExists if that was
// done before, and kNotFound if there is none. Returns kUnavailable while another node answers as that
// member. A member that an operator has removed stays out.
StatusOr<Membership> HealMember(const ClusterView& view, const HealRequest& request);

// Gives the node at `peer_urls` the place of a new member, whether or not it has one now.
StatusOr<Membership> AdmitInPlace(const ClusterView& view,
                                  const std::vector<std::string>& peer_urls, NodeId fresh);

// Does that only if `old` is still the member at that address, or if there is none and `old` is none.
StatusOr<Membership> AdmitInPlaceOf(const ClusterView& view,
                                    const std::vector<std::string>& peer_urls, NodeId old,
                                    NodeId fresh);

// Adds `added` as a learner, unless its id or URLs are taken.
StatusOr<Membership> AddLearner(Membership members, NodeId id, MemberInfo added,
                                size_t learners_max);

// Returns the learner to promote automatically, or none.
NodeId LearnerToPromote(const ClusterView& view);

// Returns `urls` in canonical form. If there are none, or one is not of the form
// http(s)://host:port, returns kInvalidArgument with etcd's text.
StatusOr<std::vector<std::string>> CheckPeerUrls(const std::vector<std::string>& urls);

}  // namespace raftkv::server
