// Runs the lock and elect subcommands. Every function prints and returns the exit code.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Waits for the lock `name` and holds it until a stop is requested. With a `command`, holds it
// while the command runs, and returns the command's exit code. The lock is held through a lease of
// `ttl_s` seconds. If the lease expires because no server could be reached for that long, another
// client may own the lock. The function then says so, ends the command, and fails.
int RunLock(Client* client, const Output& output, const std::string& name,
            const std::vector<std::string>& command, int64_t ttl_s, const std::stop_token& stop);

// Waits for leadership under `name` with `value` for others to see, and leads until a stop is
// requested, or until the lease is lost (see RunLock).
int RunElect(Client* client, const Output& output, const std::string& name,
             const std::string& value, int64_t ttl_s, const std::stop_token& stop);

// Prints the leader each time the leader or its value changes.
int RunElectListen(Client* client, const Output& output, const std::string& name);

}  // namespace raftkv::tools::ctl
