// Checks the values that are kept apart against their stubs (store/records/value_record.h).
#pragma once

#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// Finds what the other checks can't, because they see only whole versions: a value without a stub,
// and a stub that is damaged or says something else than its value.
void CheckValuesKeptApart(store::Engine* engine, store::ValueLayout layout, Findings* findings);

}  // namespace raftkv::tools::dump
