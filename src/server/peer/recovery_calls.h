// Makes the calls to other members by which a node heals itself, or prepares to go on without them.
// All block, and end early if `stop` is requested.
#pragma once

#include <chrono>
#include <stop_token>
#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "raft.pb.h"
#include "server/net/dialer.h"

namespace raftkv::server {

struct PeerCalls {
  std::vector<Url> others;
  std::vector<Url> own;
  Dialer dialer;
  std::stop_token stop;
};

// Returns whether the cluster has a member with this node's URLs that has never started.
bool IsAwaitedAsNewMember(const PeerCalls& calls);

// Has the leader put a new member in the place of the one with this node's URLs. Tries until
// `patience` is over, unless the leader refuses for good.
Status AskToHeal(const PeerCalls& calls, bool was_left_out, std::chrono::milliseconds patience);

struct OtherMember {
  Url url;
  peer::v1::StandingResponse standing;  // empty if its version can't tell
  bool has_majority = false;            // its cluster works
};

// Asks all others at once how they stand, and returns those that answer.
std::vector<OtherMember> AskOthers(const PeerCalls& calls);

}  // namespace raftkv::server
