// Implements `raftkvctl quota`.
#pragma once

#include <memory>

#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

std::unique_ptr<Subcommands> AddQuotaCommands(CLI::App* app);

}  // namespace raftkv::tools::ctl
