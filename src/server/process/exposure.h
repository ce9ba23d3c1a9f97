// Warns if other machines can use this node without protection, and forbids core files.
#pragma once

#include <string>

#include "server/config/options.h"

namespace raftkv::server {

// Returns a warning for the log, or an empty string if the node is protected or only this machine
// can connect to it. `needs_login` says whether authentication is on.
std::string DescribeExposure(const ServerOptions& options, bool needs_login);

// Keeps this process from writing core files, which would hold passwords and keys. An operator can
// allow them again: prlimit --core=unlimited --pid PID. Idempotent.
void ForbidCoreFiles();

}  // namespace raftkv::server
