// Checks the Raft log for `verify`: every entry, the records of raft_meta, and whether these agree
// with each other and with the applied record.
#pragma once

#include "store/engine/engine.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

// Reads every entry once.
void VerifyLog(store::Engine* engine, Findings* findings);

}  // namespace raftkv::tools::dump
