// Keeps the source of a finished migration current, so that clients can go back to it. Each revision of
// the target becomes exactly one revision there. The source's revision is thus all that a restart needs.
#pragma once

#include <cstdint>

#include "tools/ctl/migrate/migration.h"
#include "tools/support/stop_on_signal.h"

namespace raftkv::tools::ctl {

// `*equal_at` is a revision at which this process has found the clusters equal, or 0. It is set to the
// last revision that was copied back. Returns kExitOk
// only if clients can go back, kExitFailed if there is no way back for this process to continue, and
// else kExitUnknown.
int RunWayBack(const MigrationOptions& options, int64_t* equal_at, const Output& output,
               StopOnSignal* signals);

}  // namespace raftkv::tools::ctl
