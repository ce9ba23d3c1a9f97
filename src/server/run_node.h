// Runs a node from its start to its stop.
#pragma once

#include "server/config/options.h"
#include "server/process/stop_signals.h"

namespace raftkv::server {

// What RunNode returns if the process is to start again. That start heals the member, makes a new
// cluster of it, or says why it can't.
inline constexpr int kStartAgain = -1;

// Starts a node, and blocks until `signals` asks it to stop or it can't go on. Returns the exit
// code for the process.
int RunNode(const ServerOptions& options, StopSignals* signals);

}  // namespace raftkv::server
