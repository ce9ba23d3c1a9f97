// Runs a node from its start to its stop.
#pragma once

#include "server/config/options.h"
#include "server/process/stop_signals.h"

namespace raftkv::server {

// Starts a node, and blocks until `signals` asks it to stop or it can't go on. Returns the exit
// code for the process.
int RunNode(const ServerOptions& options, StopSignals* signals);

}  // namespace raftkv::server
