// Runs the subcommands for alarms, defragmentation and the comparison of replicas. Every function
// prints and returns the exit code (commands.h).
#pragma once

#include <cstdint>

#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

int RunAlarmList(Client* client, const Output& output);
// Clears every alarm that is raised, and prints the cleared alarms.
int RunAlarmDisarm(Client* client, const Output& output);

// Defragments one endpoint after the other; with `cluster`, every client address that the members
// advertise. Fails if any endpoint does.
int RunDefrag(Client* client, const Output& output, bool cluster);

// Compares the hashes of the endpoints' data at `revision` or, if that is 0, at the newest revision
// that all have. Fails if they differ, or if any endpoint fails.
int RunHashKv(Client* client, const Output& output, bool cluster, int64_t revision);

}  // namespace raftkv::tools::ctl
