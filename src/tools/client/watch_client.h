// Watches keys. If the connection breaks, resumes at the next endpoint, from the next revision.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

struct WatchHandlers {
  // Receives each response with events, and each progress notification. Returns false to end the
  // watch.
  std::function<bool(const etcdserverpb::WatchResponse& response)> response;
  // Receives messages for the user, which say that the watch was interrupted or has resumed.
  std::function<void(const std::string& text)> notice;
};

// Watches until the handler ends it (OK), a stop is requested (kCancelled), or it can't go on.
//
// Each event comes once, in order, however often the connection breaks. Once the watch has started,
// this tries the endpoints in turn until one answers, for as long as that takes; until then it
// gives up after the command timeout. Returns kOutOfRange if revisions were compacted before they
// were watched. The caller must decide what to do about the missing events.
//
// Blocks, and calls the handlers on the calling thread.
Status Watch(Client* client, const etcdserverpb::WatchCreateRequest& request,
             const WatchHandlers& handlers, const std::stop_token& stop = {});

}  // namespace raftkv::tools::ctl
