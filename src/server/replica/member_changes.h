// Carries out membership changes: judges and proposes them one after the other, and reports their results.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <optional>

#include "common/status.h"
#include "raft/core.h"
#include "server/health/health_judge.h"
#include "server/replica/change_safety.h"

namespace raftkv::server {

// Computes the new configuration from the current one, or returns why the change is refused. May be
// called several times for one change.
using ConfigChange = std::function<StatusOr<Membership>(const ClusterView&)>;
// Receives the new configuration once it is committed and applied on this node, or an error. Called
// on the raft thread.
using ConfigDone = std::function<void(StatusOr<Membership>)>;

// Runs one change at a time, while the others wait. Only the raft thread uses it. A member counts
// as alive only if it has responded since the change was asked for. So a change that depends on a
// member waits for a round of heartbeats, or until that member has been silent for an election timeout.
class MemberChanges {
 public:
  using Clock = std::chrono::steady_clock;

  // Creates an empty queue of changes. Both arguments must outlive this object.
  MemberChanges(raft::Core* core, const HealthJudge* judge) : core_(core), judge_(judge) {}

  // Call it only while this node leads. Members are active once they have answered the round of
  // heartbeats with the number `roll`; with 0, if they were heard lately.
  ClusterView View(uint64_t roll = 0) const;

  // Starts a change, or queues it. Without leadership it does nothing and reports kNotLeader.
  void Begin(ConfigChange change, ConfigDone done, ChangeTerms terms, Clock::time_point deadline);
  // Reports completed changes and starts waiting ones. Call it after each turn of the raft loop.
  void OnTurn();
  // Promotes learners that were added to become voters, and fails changes whose time is up. Call it
  // once a tick.
  void OnTick(Clock::time_point now);
  // Fails all changes with `status`, because the node stops.
  void FailAll(const Status& status);

  // Returns whether no change waits for its result.
  bool idle() const { return waiting_.empty() && !under_way_ && unapplied_.empty(); }

 private:
  struct Change {
    ConfigChange change;
    ConfigDone done;
    Clock::time_point deadline;
    ChangeTerms terms;
    NodeId promotes = {};       // set if the leader itself has begun the change
    uint64_t roll = 0;          // the round of heartbeats that was sent for it
    LogPosition position = {};  // of its first entry, once proposed
  };

  // Holds a change that is committed, but not applied on this node yet.
  struct Unapplied {
    ConfigDone done;
    Clock::time_point deadline;
    Index index;  // of the entry that completes it
    Membership membership;
  };

  void StartWaiting();
  void PromoteIfDue(Clock::time_point now);

  raft::Core* const core_;
  const HealthJudge* const judge_;
  std::deque<Change> waiting_;
  std::optional<Change> under_way_;
  std::deque<Unapplied> unapplied_;  // by index
};

}  // namespace raftkv::server
