// Decides when a leader hands over to a member with a higher priority. It has no threads, and its only
// time is the ticks that it is given.
//
// Priorities never affect votes, because the member with the newest log must be able to win. Every
// member watches the others all the time, so one that should not lead can hand over as soon as it has won.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "common/membership.h"
#include "common/types.h"
#include "server/health/work_trend.h"

namespace raftkv::server {

// Not thread-safe.
class LeaderPreference {
 public:
  using Test = std::function<bool(NodeId)>;

  // In units of HealthLimits: how long a member must have been fit before it is asked to lead. That
  // doubles whenever it loses leadership early, or fails to take it.
  static constexpr int kFirstWait = 15;
  static constexpr int kLongestWait = 3600;
  // A member that has led for this long has the first wait again.
  static constexpr int kStableTerm = 600;

  LeaderPreference(NodeId self, const HealthLimits& limits)
      : self_(self), tick_(limits.tick), unit_(limits.unit) {}

  void Tick(const Membership& members, NodeId leader, const Test& is_fit);
  // Returns the voter to which this leader must hand over now, or none.
  NodeId TakeSuccessor(const Membership& members, const Test& is_caught_up);

  // Reports that this member was asked by name to lead, as by `move-leader`. If it leads or does so
  // shortly, it hands over to nobody until it has lost leadership.
  void OnAskedToLead();
  // Reports that an operator has stated the priorities again, which outranks what happened before.
  void Reset();

 private:
  // All times are readings of now_.
  struct Peer {
    Millis fit_since{0};
    Millis wait{0};
    bool was_offered = false;  // and has not led since
  };

  void OnNewLeader(const Membership& members, NodeId leader);
  void BackOff(Peer* peer) const;

  const NodeId self_;
  const Millis tick_;
  const Millis unit_;
  Millis now_{0};
  std::map<NodeId, Peer> peers_;
  NodeId leader_;  // the last one that was known
  Millis leader_since_{0};
  std::optional<Millis> asked_at_;
  bool is_pinned_ = false;
};

}  // namespace raftkv::server
