// Reads durations as etcd's flags take them.
#pragma once

#include <string>

namespace raftkv::server {

// Turns a duration (5s, 1m30s, 0.5s) into milliseconds, in place. Returns an error message, or ""
// on success.
std::string DurationToMs(std::string& text);

}  // namespace raftkv::server
