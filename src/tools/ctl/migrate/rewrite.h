// Migrates by writing the source's keys anew, through etcd's API alone. That works for every pair of
// clusters, but revisions, history and passwords are lost.
#pragma once

#include <cstdint>
#include <stop_token>

#include "tools/ctl/migrate/migration.h"

namespace raftkv::tools::ctl {

// Copies the source as of `*revision`, and then its changes, and sets that to the last one.
// Returns the exit code, as RunMigration.
int RunRewrite(const MigrationOptions& options, int64_t* revision, const Output& output,
               const std::stop_token& stop);

}  // namespace raftkv::tools::ctl
