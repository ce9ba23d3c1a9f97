// Runs `member heal`, which gives a member a fresh copy of the data under a new id.
#pragma once

#include <string>

#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Prints, and returns the exit code.
int RunMemberHeal(Client* client, const Output& output, const std::string& member);

}  // namespace raftkv::tools::ctl
