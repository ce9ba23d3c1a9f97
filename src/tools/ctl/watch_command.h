// Runs the watch subcommand.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Says whether to print when each change was made. The form must be the printer's.
enum class WatchTimes { kNone, kText, kJson };

// Prints events until the watch ends. With a `command`, also runs it for each event, and passes the
// event in ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE. A
// command that fails ends the watch. Returns the exit code.
int RunWatch(Client* client, const Output& output, const etcdserverpb::WatchCreateRequest& request,
             const std::vector<std::string>& command, WatchTimes times = WatchTimes::kNone);

// Returns `bytes` in double quotes, with escapes, as Go's %q writes it. etcdctl uses this form in
// environment variables, because they can't hold every byte.
std::string GoQuoted(std::string_view bytes);

}  // namespace raftkv::tools::ctl
