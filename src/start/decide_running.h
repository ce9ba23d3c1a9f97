// Decides what a running member does with the other nodes' responses. These are pure functions; Supervisor
// asks the nodes and carries out the decisions.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "start/facts.h"

namespace raftkv::start {

// Returns the other node that runs as this member, of which this one is then a copy, or null.
const Peer* FindOriginal(const Standing& own, std::span<const Peer> peers);

// Returns the member that a damaged one turns to, or null if it must wait. A follower asks its leader to
// heal it. A leader hands over first, because the leader sends the data.
const Peer* FindHealer(const Standing& own, std::span<const Peer> peers);

// Says whether a member must restart, to leave its history for another.
struct Departure {
  enum class Reason : uint8_t {
    kNone,
    kGivenUp,            // by an operator
    kRestoredOtherwise,  // see WasRestoredOtherwise
    kLeftOut,            // by a recovery
  };
  Reason reason = Reason::kNone;
  std::string url = {};  // of the node that has shown it
  std::string why = {};
};
// The first `known` peers are at addresses that the member or its flags have.
Departure DecideDeparture(const Standing& own, std::vector<Peer> peers, size_t known);

// Says how far this machine's clock is ahead of the members' median.
struct ClockLead {
  int64_t ahead_ms = 0;
  bool is_compared = false;  // with any other member
  bool is_agreed = false;    // by a majority
};
ClockLead FindClockLead(const Standing& own, std::span<const Peer> peers);

// Returns whether `raftkvctl recover` shows this node, and so may change it. `missed` are the URLs at which
// the member expects an answer.
bool BelongsInSurvey(const Standing& own, const Flags& flags, const Urls& missed, const Peer& peer);

}  // namespace raftkv::start
