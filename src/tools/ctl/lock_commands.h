// The lock and elect subcommands. Every function prints and returns the exit code.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "tools/ctl/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Waits for the lock `name`, and holds it until a stop is requested, or while `command` runs, whose
// exit code it then returns. Whoever holds the lock does so by a lease of `ttl_s` seconds. If that
// runs out, because no server could be reached for as long, another may own the lock: this says so,
// ends the command, and fails.
int RunLock(Client* client, const Output& output, const std::string& name,
            const std::vector<std::string>& command, int64_t ttl_s, const std::stop_token& stop);

// Waits for leadership under `name` with `value` for others to see, and leads until a stop is
// requested, or until the lease is lost, as above.
int RunElect(Client* client, const Output& output, const std::string& name,
             const std::string& value, int64_t ttl_s, const std::stop_token& stop);

// Prints who leads, each time that or the leader's value changes.
int RunElectListen(Client* client, const Output& output, const std::string& name);

}  // namespace raftkv::tools::ctl
