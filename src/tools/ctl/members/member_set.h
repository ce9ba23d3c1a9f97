// Runs `member set`, which brings the members of a cluster to a given list, one change at a time.
#pragma once

#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

// Adds the subcommand to `group`, and has `commands` run it.
void AddMemberSetCommand(CLI::App* group, Subcommands* commands);

}  // namespace raftkv::tools::ctl
