// Tells systemd how the node is doing, for units with Type=notify and WatchdogSec=. The protocol is
// that of sd_notify(3).
#pragma once

#include <chrono>
#include <optional>
#include <string_view>
#include <thread>

namespace raftkv::server {

// Sends `state`, such as "READY=1", if systemd started the process with a Type=notify unit
// (NOTIFY_SOCKET is set). Logs a failure, because systemd would then end the process after a while.
// Does not block. Thread-safe.
void NotifySystemd(std::string_view state);

// Returns how often to send "WATCHDOG=1", or nothing if no watchdog is set for this process.
std::optional<std::chrono::microseconds> WatchdogInterval();

// Call it before the process starts again by exec. systemd does not notice that, so its watchdog keeps running.
void NoteStartAgain();
bool HasStartedAgain();

// Sends "WATCHDOG=1" until the result is destroyed. It is for the times without an event loop.
std::jthread FeedWatchdog();

}  // namespace raftkv::server
