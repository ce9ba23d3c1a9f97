// Elects a new leader without waiting for the election timeout, when the old one's process is gone.
//
// It only decides when to ask for pre-votes and which to ignore, so it can't affect Raft's safety.
// docs/internals/durability.md says why it harms neither live leaders nor leases. Uses no threads,
// network or clock.
#pragma once

#include <chrono>
#include <cstdint>

#include "common/types.h"
#include "raft/core.h"

namespace raftkv::server {

// All followers learn of a death at the same moment, and would split the vote. So they take turns
// in the order of their ids, and each backs one candidate at a time. Not thread-safe.
class Succession {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `core` must outlive this object.
  Succession(raft::Core* core, std::chrono::microseconds tick, uint32_t election_ticks)
      : core_(core), tick_(tick), election_timeout_(tick * election_ticks) {}

  // Reports that a stream from `peer` has ended. Returns whether the caller should find out if
  // that member still accepts connections.
  bool OnStreamEnded(NodeId peer);
  // Reports that `peer` refuses connections.
  void OnPeerGone(NodeId peer);
  // Sees each message before the core does. Returns false if the core must not get it.
  bool Admit(const raft::Message& message);

  // Carries out what follows from the inputs. Call it before proposing anything.
  void Work(Time now);
  Time NextDeadline() const { return state_ == State::kIdle ? Time::max() : due_; }

  // Returns the last term whose leader was found to be gone.
  Term gone_term() const { return gone_term_; }

  // Returns whether a leader that was replaced early may still be renewing leases.
  bool MayOverlapFormerLeader(Time now) const {
    return now < overlap_until_ || (!predecessor_.none() && now < predecessor_until_);
  }

 private:
  enum class State : uint8_t {
    kIdle,
    kDoubting,  // the leader's stream has ended, and nothing has come from it since
    kElecting,
  };

  void FollowHandOver(const raft::Message& message);
  void FollowLeaders(Time now);
  bool Doubts(NodeId peer) const;
  bool Backs(NodeId candidate, const raft::VoteRequest& request);
  void Elect(Time now);
  int CountVotersAhead() const;

  raft::Core* const core_;
  const std::chrono::microseconds tick_;
  const std::chrono::microseconds election_timeout_;

  State state_ = State::kIdle;
  NodeId leader_;  // who is doubted or being replaced
  Term term_;      // in which it led
  Time due_{};     // when to ask the leader, or the voters, again
  Time give_up_at_{};
  Term gone_term_;
  NodeId backed_;
  // Inputs come without the time, so these two make Work set the timers.
  bool has_just_begun_ = false;
  bool has_just_backed_ = false;
  bool awaits_successor_ = false;
  Time overlap_until_{};
  Term last_led_term_;
  Time other_leader_settled_at_{};  // by then, whoever led before that one renews nothing more
  // The leader that has asked this member to take over, until it is heard from in a later term.
  NodeId predecessor_;
  Term predecessor_term_;
  Time predecessor_until_{};
};

}  // namespace raftkv::server
