// Writes the plan of an undo to the cluster, without overwriting a key that has changed since.
#pragma once

#include <cstdint>
#include <ostream>

#include "common/status.h"
#include "tools/client/client.h"
#include "tools/ctl/undo/plan.h"

namespace raftkv::tools::ctl::undo {

struct Outcome {
  Tally done;
  int64_t changed_meanwhile = 0;
  int64_t refused = 0;
  int64_t revision_before = 0;  // the one before the first write; 0: none is known to be applied
  Status stopped;               // why it ended early; kOutcomeUnknown if the last write may count
};

// Names on `err` each key that is not treated as planned.
Outcome CarryOut(Client* client, const Plan& plan, const Choices& choices, std::ostream* err);

}  // namespace raftkv::tools::ctl::undo
