// Migrates with all revisions, history and passwords: from a snapshot of the source, and then from a
// watch. The target must be raftkv. It remembers how far the copy has come, so this can be interrupted.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>

#include "tools/ctl/migrate/migration.h"

namespace raftkv::tools::ctl {

// `source` is a recent header of the source, and `copied` what AskHowFarCopied has returned. Returns
// the exit code, as RunMigration; or nothing, and has written nothing, if the source gives no
// snapshot in etcd's format.
std::optional<int> RunExactCopy(const MigrationOptions& options,
                                const etcdserverpb::ResponseHeader& source, int64_t copied,
                                const Output& output, const std::stop_token& stop);

}  // namespace raftkv::tools::ctl
