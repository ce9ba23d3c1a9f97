// Tells people and programs what an undo would do, and what it has done.
#pragma once

#include <ostream>
#include <string>

#include "common/status.h"
#include "tools/ctl/undo/carry_out.h"
#include "tools/ctl/undo/old_state.h"
#include "tools/ctl/undo/plan.h"

namespace raftkv::tools::ctl::undo {

// Lists the first keys, or all of them, and the counts.
Status ShowPlan(const OldState& old, const Plan& plan, bool all_keys, std::ostream* out);

// `selection` says what was undone.
void ShowOutcome(const Plan& plan, const Outcome& outcome, const KeySelection& selection,
                 bool deleted_only, std::ostream* out);

// Returns one line. `outcome` is null if the plan was not carried out.
std::string SummaryAsJson(const OldState& old, const Plan& plan, const Outcome* outcome);

}  // namespace raftkv::tools::ctl::undo
