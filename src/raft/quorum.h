// Computes what a majority agrees on. Every decision of the core goes through here, so that no
// other place has to handle joint configurations (two majorities, paper section 6).
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "common/membership.h"
#include "common/types.h"

namespace raftkv::raft {

// Learners never count. A membership without voters can't decide anything: it never wins a vote,
// and agrees on the value 0.

enum class VoteResult : uint8_t { kPending, kWon, kLost };

// Counts the votes. `votes` holds the answers so far, true for granted; a voter that is not listed
// has not answered.
VoteResult TallyVotes(const Membership& membership, const std::map<NodeId, bool>& votes);

// Returns whether the voters for which `holds` is true form a quorum.
bool HasQuorum(const Membership& membership, const std::function<bool(NodeId)>& holds);

// Returns the highest value that a quorum has reached. `value_of` returns the value that one voter
// has reached.
uint64_t QuorumValue(const Membership& membership, const std::function<uint64_t(NodeId)>& value_of);

}  // namespace raftkv::raft
