// Decides what a running member does if the backup has committed entries that its log lacks.
//
// That alone proves nothing, because any minority may lag. But a quorum has every committed entry, and so
// has every leader, unless members have come back from old copies of their data.
#pragma once

#include <span>
#include <string>
#include "start/facts.h"

namespace raftkv::start {

struct RollbackDecision {
  enum class Action : uint8_t {
    kLag,     // another member may have the entries, so this one leaves the election to it
    kWait,    // for a member or an operator, and serve nothing
    kAccept,  // these two adopt the choice that an operator has made at another member
    kReject,
    kRestore,  // set the data aside, as all others do
  };
  Action action = Action::kLag;
  std::string why = {};    // for kWait; it says what the operator can do
  bool is_chosen = false;  // for kRestore: by an operator
};

// `peers` are the responses at the other members' URLs. `restores_unasked` is --restore-if-empty.
RollbackDecision DecideRollback(const Standing& own, const Membership& members,
                                const backup::NewerBackup& newer, std::span<const Peer> peers,
                                bool restores_unasked);

}  // namespace raftkv::start
