// Judges what was restored from the continuous backup by what the clients of the run saw.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "rpc.pb.h"
#include "torture/clients/recorder.h"
#include "torture/judges/store_history.h"

namespace raftkv::torture {

// Holds the revisions at which a restore may end.
struct RevisionBounds {
  int64_t least = 0;
  int64_t most = INT64_MAX;
};

// Returns the bounds for a restore to the time `at_ns`: it has all that was answered more than
// `slack_ns` before, and no write that was sent more than `slack_ns` after.
RevisionBounds BoundsAt(const check::History& operations, int64_t at_ns, int64_t slack_ns);

// Returns how far the cluster's idea of the time `at_ns` may be off.
int64_t SlackAt(const std::vector<FaultSpan>& faults, int64_t at_ns);

// Returns what is wrong with `restored`, which holds the keys of `history` and the revision of a
// restored store; empty if nothing is.
std::string WrongWithRestore(const StoreHistory& history, const RevisionBounds& bounds,
                             const etcdserverpb::RangeResponse& restored);

}  // namespace raftkv::torture
