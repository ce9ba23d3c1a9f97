// Asks a cluster which revision was current at a time, and when revisions were made.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "common/formats/moment.h"
#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Returns kOutOfRange if that revision is compacted or can't be told, and kUnimplemented if the
// server knows no times. Returns kFailedPrecondition if it has only an estimate.
StatusOr<int64_t> AskRevisionAt(Client* client, int64_t time_ms);

// Calls `run` with the revision of the point that was given as --at, or prints why there is none.
// Returns the exit code.
int WithRevisionAt(Client* client, const Output& output, const char* command, const PastPoint& at,
                   const std::function<int(int64_t revision)>& run);

// Returns the times of the events' revisions, without those that are not known. Asks even if there
// are no events, and returns kUnimplemented if the server knows no times.
StatusOr<std::map<int64_t, int64_t>> AskTimesOfEvents(Client* client,
                                                      const etcdserverpb::WatchResponse& response);

}  // namespace raftkv::tools::ctl
