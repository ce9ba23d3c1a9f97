// Fetches a snapshot in etcd's format from the source of a migration.
#pragma once

#include <memory>
#include <ostream>
#include <string>

#include "etcd/database.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Returns the checked snapshot, whose file is gone with it. Returns kUnimplemented if the source can't
// send that format.
StatusOr<std::unique_ptr<etcd::Database>> FetchSnapshot(Side* source,
                                                        const std::string& scratch_dir,
                                                        std::ostream* out);

}  // namespace raftkv::tools::ctl
