// Judges a member's health by the progress of its work and of its links, and chooses who should lead
// in place of a sick leader. It has no threads, and its only time is the ticks that it is given.
//
// Being slow is not enough to be sick: other members must be clearly better. So the members tell each
// other in notes how they are. No verdict can break a promise of safety, because it only leads to
// errors and to Raft's own transfer of leadership.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "common/membership.h"
#include "common/progress/work_delays.h"
#include "common/types.h"
#include "raft/core.h"
#include "server/health/health.h"
#include "server/health/work_trend.h"

namespace raftkv::server {

// Says how its sender is.
struct HealthNote {
  HealthState state = HealthState::kOk;
  Millis delay{0};      // its longest recent operation, finished or not
  Millis valid_for{0};  // members may have different timeouts
  Index commit;
  bool hears_you = true;
  bool hears_leader = true;      // or leads, and hears a majority
  bool has_handed_over = false;  // lately
  bool is_behind = false;        // it is catching up, or slow to apply entries
  bool asks_to_lead = false;     // it hands over to the receiver, and not because of a preference
};

// Holds what the member knows of itself at one tick.
struct HealthFacts {
  const Membership* membership = nullptr;
  NodeId leader;
  Index commit;
  Index durable;
  Index applied;
  bool installs_snapshot = false;
  WorkDelays work;
  bool is_contradicted = false;  // as in raft::Core
  Millis apply_lag{0};
};

// Not thread-safe.
class HealthJudge {
 public:
  HealthJudge(NodeId self, Millis tick, Millis election_timeout);

  // Reports any message from another member.
  void OnHeard(NodeId from);
  void OnNote(NodeId from, const HealthNote& note);
  // Judges anew. Returns the notes to send.
  std::vector<std::pair<NodeId, HealthNote>> Tick(const HealthFacts& facts);
  // Returns the follower to which this leader must hand over now, or none.
  NodeId TakeSuccessor(std::span<const raft::PeerStatus> followers);

  // Returns whether another member has said that it is well and up to date, and hears this one.
  bool IsFit(NodeId id) const;
  // Returns whether another member has said that its work hangs.
  bool IsStuck(NodeId id) const;
  // Returns the note that was last sent to a member.
  HealthNote LastNoteTo(NodeId id) const;

  Health health() const { return health_; }
  // Returns whether the member may still be behind after a start, a snapshot or a broken link.
  bool is_catching_up() const { return is_catching_up_; }
  const HealthLimits& limits() const { return limits_; }
  // Returns the members from which nothing arrives. Versions without notes are silent as followers.
  std::vector<NodeId> UnheardMembers() const;

 private:
  // All times are readings of now_.
  struct Peer {
    Millis heard_at{0};
    std::optional<HealthNote> note;  // while it is valid
    Millis noted_at{0};
    Millis patience{0};  // for its next message
    Millis heard_us_at{0};
    HealthNote told;
    Millis tell_at{0};
    Millis offered_at{0};  // when it was last asked to lead
    bool is_better = false;
  };

  void TrackPeers(const HealthFacts& facts);
  bool HearsWorkingLeader(const HealthFacts& facts) const;
  void TrackCatchUp(const HealthFacts& facts);
  void TrackWork(WorkDelays work);
  Health JudgeLinks(const HealthFacts& facts) const;
  Health JudgeWork(const HealthFacts& facts);
  HealthState CompareWithPeers(WorkKind kind, const HealthFacts& facts);
  bool IsBetter(const Peer& peer, WorkKind kind, const HealthFacts& facts) const;
  bool Hears(const Peer& peer) const { return now_ - peer.heard_at < peer.patience; }
  std::vector<std::pair<NodeId, HealthNote>> DueNotes(const HealthFacts& facts);

  const NodeId self_;
  const HealthLimits limits_;
  Millis now_{0};
  Health health_;
  std::map<NodeId, Peer> peers_;
  std::array<WorkTrend, kWorkKinds> trends_;
  RecentPeak delay_;
  bool hears_leader_ = false;
  Millis leader_missed_for_{0};  // while another member hears it
  bool is_catching_up_ = true;
  std::optional<Index> round_target_;
  Millis round_ends_at_{0};
  std::optional<Millis> handed_over_at_;
};

}  // namespace raftkv::server
