// Checks the values that are kept apart against their stubs (store/records/value_record.h).
#pragma once

#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// Reports values that have no stub, and stubs that are damaged or don't match their value. The other
// checks see only whole versions, and would miss these.
void CheckValuesKeptApart(store::Engine* engine, store::ValueLayout layout, Findings* findings);

}  // namespace raftkv::tools::dump
