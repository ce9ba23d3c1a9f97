// Says when a cluster's clients count as stopped, so that a migration may end.
#pragma once

#include <chrono>
#include <string>

#include "common/status.h"

namespace raftkv::tools::ctl {

// A trial has compared all keys before, and Ctrl-C begins the clients' outage, so it waits briefly.
inline constexpr std::chrono::milliseconds kQuietTimeOfTrial(500);
// This outlasts the pause of a client that writes once a second.
inline constexpr std::chrono::milliseconds kQuietTime(1500);

inline Status ErrStillChanging(const std::string& side) {
  return {Code::kCancelled, "the " + side + " is still changing, so a client has not stopped"};
}

}  // namespace raftkv::tools::ctl
