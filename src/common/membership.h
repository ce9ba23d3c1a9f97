// Lists the members of a cluster: which vote, which only listen, where they are reached, and which
// were removed for good.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/types.h"

namespace raftkv {

// Holds what the cluster knows about a member, apart from whether it votes. This is part of the
// configuration, so that a node that learns of a member also learns where to reach it.
struct MemberInfo {
  std::vector<std::string> peer_urls;  // "http://host:port"
  // Set for a learner that was added to become a voter. The leader promotes it once it has caught
  // up; until then it does not count for the quorum.
  bool promote = false;
  std::string site = {};  // the data centre that it runs in; empty if none was named
  // A leader hands over to a healthy voter with a higher number (server/health/leader_preference.h).
  uint8_t leader_priority = 0;
  // Only for a member that a recovery has left out: when it comes back, it gets no vote.
  bool returns_as_learner = false;

  // Returns whether any of the last three is set.
  bool has_placement() const { return !site.empty() || leader_priority != 0 || returns_as_learner; }
  void ClearPlacement() { *this = {peer_urls, promote}; }

  bool operator==(const MemberInfo&) const = default;
};

// Describes a configuration of the cluster. While `outgoing` is not empty, the configuration is a
// joint one: decisions need a majority of `voters` and a majority of `outgoing` (paper, section 6).
struct Membership {
  std::set<NodeId> voters;
  std::set<NodeId> outgoing;
  // The members that only listen. A learner that is also in `outgoing` still votes until the joint
  // configuration is left.
  std::set<NodeId> learners;
  // The details of each member. A member without an entry (in a directory of an older version) is
  // reached at the address that --initial-cluster gives. Removed members keep their entries, so
  // that they can be told that they were removed.
  std::map<NodeId, MemberInfo> info;
  // Members that were removed. Ids are never used again, so that any member can tell a removed node
  // that comes back that it was removed.
  std::set<NodeId> removed;

  bool IsVoter(NodeId id) const { return voters.contains(id) || outgoing.contains(id); }
  bool IsLearner(NodeId id) const { return learners.contains(id) && !IsVoter(id); }
  bool Contains(NodeId id) const { return IsVoter(id) || learners.contains(id); }
  bool IsJoint() const { return !outgoing.empty(); }
  // Returns all members, in order of id.
  std::set<NodeId> All() const;
  // Returns a member's details, which are empty if it has no entry.
  const MemberInfo& InfoOf(NodeId id) const;

  // Returns whether the member votes, or will once it has caught up.
  bool IsMeantToVote(NodeId id) const {
    return voters.contains(id) || (learners.contains(id) && InfoOf(id).promote);
  }
  // A standby is a learner by choice that has a site. Unlike other learners, it serves clients.
  bool IsStandby(NodeId id) const {
    return learners.contains(id) && !InfoOf(id).promote && !InfoOf(id).site.empty();
  }
  std::set<NodeId> MembersAt(const std::string& site) const;
  // A site is active if any of its members is meant to vote.
  bool IsActive(const std::string& site) const;
  // Returns whether MemberInfo::has_placement is true of any entry.
  bool HasPlacements() const;

  bool operator==(const Membership&) const = default;
};

std::string ToString(const Membership& membership);

}  // namespace raftkv
