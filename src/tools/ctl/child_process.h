// Runs the user's programs for raftkvctl: for each event of a watch, or while a lock is held.
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tools::ctl {

// Runs `command` with this process's input, output and environment, and adds `variables`
// ("NAME=value") to that environment. Returns its exit code, or 128 + N if signal N ended it. When
// a stop is requested, the program and all that it has started get SIGTERM, and SIGKILL if they
// still run 5 s later. The function then returns when all have ended. No other thread may start or
// wait for a process meanwhile.
StatusOr<int> RunChild(const std::vector<std::string>& command,
                       const std::vector<std::string>& variables, const std::stop_token& stop = {});

}  // namespace raftkv::tools::ctl
