// Implements `raftkvctl top`, which shows what the members are doing, live.
#pragma once

#include <chrono>
#include <string>

#include "monitor.pb.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Returns one screen, at most 80 columns wide, with the rates between the two overviews.
std::string TopScreen(const raftkvpb::OverviewResponse& now,
                      const raftkvpb::OverviewResponse& before);

// Shows a screen after each `interval`: `count` times, or until Ctrl-C if `count` is 0. On a
// terminal each screen replaces the previous one. Returns the exit code.
int RunTop(Client* client, const Output& output, std::chrono::milliseconds interval, int count);

}  // namespace raftkv::tools::ctl
