// Sets up the process's log: spdlog on stderr, with levels, and with key=value fields or JSON
// lines.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <spdlog/spdlog.h>

namespace raftkv::server {

// Installs the default logger. It never blocks on stderr, because it writes through the relay of
// stderr_relay.h, which must have been started. `format` is "text" or "json"; ParseOptions has
// checked both arguments. Call it once.
void SetUpLogging(const std::string& level, const std::string& format);

// Returns how many lines were dropped since the start because stderr did not accept them.
// Thread-safe.
uint64_t LogLinesLost();

struct LoggedLine {
  std::chrono::system_clock::time_point time;
  std::string level;
  std::string text;
};

// Returns the last few hundred lines of the log, oldest first. Thread-safe.
std::vector<LoggedLine> RecentLogLines();

}  // namespace raftkv::server
