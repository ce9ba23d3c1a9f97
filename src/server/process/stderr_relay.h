// Keeps this process from blocking when nobody reads its stderr.
//
// A write to stderr blocks as long as its reader does not read: for example, a pipe to a program
// that hangs, or a stopped terminal. So this code replaces descriptor 2 by a pipe that never
// blocks, and a thread copies the pipe to the real stderr. What does not fit into the pipe is lost.
// This applies to everything written to stderr, by the log and by libraries.
//
// When the process ends, the pipe is emptied first, within a limited time. This also works if the
// process ends by a signal that it raises itself, such as SIGABRT. Only SIGKILL can lose the last
// lines.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "common/status.h"

namespace raftkv::server {

// Installs the pipe. Call it once, before other threads are started. Signals that the relay's
// thread must not receive must already be blocked.
Status StartStderrRelay();

// Waits until the real stderr has accepted everything written so far, for at most `patience`. Later
// output goes directly to the real stderr, or is dropped if the real stderr has not accepted
// everything. Call it at the end of the process. Thread-safe, and safe in a signal handler.
void EndStderrRelay(std::chrono::milliseconds patience);

// Has the relay's thread pass the text to `write`, which may block and returns whether it has
// succeeded. The real stderr gets it too if `keeps_stderr`. Call it at most once.
void RedirectStderrRelay(std::function<bool(std::string_view)> write, bool keeps_stderr);

// Sets two functions that the relay's thread calls: `on_taken` whenever the real stderr has
// accepted something, and `on_lost` with the number of lines that it refused for good (because its
// reader is gone or its disk is full). Neither may block. Call it once.
void WatchStderrRelay(std::function<void()> on_taken, std::function<void(uint64_t lines)> on_lost);

}  // namespace raftkv::server
