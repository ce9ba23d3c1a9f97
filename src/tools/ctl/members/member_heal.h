// Runs `member heal`, which gives a member a fresh copy of the data under a new id.
#pragma once

#include <string>

#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Unless `is_confirmed`, asks before it takes the vote of a sound member that the cluster needs to
// stay as safe as it is. Prints, and returns the exit code.
int RunMemberHeal(Client* client, const Output& output, const std::string& member,
                  bool is_confirmed);

}  // namespace raftkv::tools::ctl
