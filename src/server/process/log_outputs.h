// Sends the log to where --log-outputs says.
#pragma once

#include "common/status.h"
#include "server/config/options.h"

namespace raftkv::server {

// Opens the files, and has the thread of stderr_relay.h write to them, so that a slow disk holds up
// nothing else. They get all that the process writes to stderr, also the last words of a crash.
Status OpenLogOutputs(const LogOutputs& outputs);

}  // namespace raftkv::server
