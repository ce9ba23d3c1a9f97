// Programs that raftkvctl runs for its user: for each event of a watch, and under a lock.
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tools::ctl {

// Runs `command` with this process's input, output and environment, to which `variables`
// ("NAME=value") are added, and returns its exit code; 128 + N if signal N ended it.
// When a stop is requested, the program and all that it has started get SIGTERM, and SIGKILL if
// they still run 5 s later. The function then returns when all have ended. No other thread may
// start or wait for a process meanwhile.
StatusOr<int> RunChild(const std::vector<std::string>& command,
                       const std::vector<std::string>& variables, const std::stop_token& stop = {});

}  // namespace raftkv::tools::ctl
