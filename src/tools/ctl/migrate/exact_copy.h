// Migrates with all revisions, history and passwords: from a snapshot of the source, and then from a
// watch. The target must be raftkv. It remembers how far the copy has come, so this can be interrupted.
#pragma once

#include <cstdint>
#include <optional>

#include "tools/ctl/migrate/migration.h"
#include "tools/support/stop_on_signal.h"

namespace raftkv::tools::ctl {

// `source` is a recent header of the source, and `copied` what AskHowFarCopied has returned; it is
// updated. Returns the exit code, as RunMigration; or nothing, and has written nothing, if the source
// gives no snapshot in etcd's format.
std::optional<int> RunExactCopy(const MigrationOptions& options,
                                const etcdserverpb::ResponseHeader& source, int64_t* copied,
                                const Output& output, StopOnSignal* signals);

}  // namespace raftkv::tools::ctl
