// Decides which membership changes are allowed, and computes the new configuration. These are
// etcd's checks, as functions of what the leader knows.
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
  Membership membership;       // in force
  std::set<NodeId> active;     // nodes heard from lately, including the leader itself
  std::set<NodeId> caught_up;  // learners that could vote without holding up commits
  std::set<NodeId> awaited;    // not heard from yet, because this leader is new
};

// Returns whether the nodes in `active` include a majority of `voters`.
bool HasQuorum(const std::set<NodeId>& voters, const std::set<NodeId>& active);

// Returns the configuration with the new member, or why the change is refused. A new voter is first
// added as a learner and promoted once it has caught up, so that a member that never starts can't
// cost the cluster its majority.
StatusOr<Membership> AddMember(const ClusterView& view, NodeId id,
                               const std::vector<std::string>& peer_urls, bool learner,
                               size_t learners_max);
// Returns the configuration without the member. Refuses the change if the remaining active voters
// would not be a majority, because nothing could be committed any more.
StatusOr<Membership> RemoveMember(const ClusterView& view, NodeId id);
StatusOr<Membership> UpdateMember(const ClusterView& view, NodeId id,
                                  const std::vector<std::string>& peer_urls);
StatusOr<Membership> PromoteMember(const ClusterView& view, NodeId id);

// Returns the learner to promote automatically, or none.
NodeId LearnerToPromote(const ClusterView& view);

// Returns `urls` in canonical form. If there are none, or one is not of the form
// http(s)://host:port, returns kInvalidArgument with etcd's text.
StatusOr<std::vector<std::string>> CheckPeerUrls(const std::vector<std::string>& urls);

}  // namespace raftkv::server
