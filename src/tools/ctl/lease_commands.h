// Runs the lease subcommands. Every function prints and returns the exit code.
#pragma once

#include <cstdint>

#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

int RunLeaseGrant(Client* client, const Output& output, int64_t ttl_s);
int RunLeaseRevoke(Client* client, const Output& output, int64_t id);
// Prints the time that a lease has left. With `keys`, also names the keys that are attached.
int RunLeaseTimeToLive(Client* client, const Output& output, int64_t id, bool keys);
int RunLeaseList(Client* client, const Output& output);
// Renews the lease three times in each TTL until it is gone. With `once`, renews it a single time,
// and fails if there is no such lease.
int RunLeaseKeepAlive(Client* client, const Output& output, int64_t id, bool once);

}  // namespace raftkv::tools::ctl
