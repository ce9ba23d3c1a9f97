// Reads the cluster configurations in a node's directory, oldest first: the one at the start of the
// log, then those in the log.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "store/engine/engine.h"
#include "tools/dump/read/log_reader.h"

namespace raftkv::tools::dump {

struct Configuration {
  LogPosition position;  // its entry's position; for the first one, the log's start
  bool in_log = false;   // false: the one at the log's start
  Membership membership;
};

// Reads the whole log, and returns the configurations. Calls `damaged` for whatever can't be read. A
// damaged entry may have been a configuration. The last configuration is in force, because Raft
// uses the newest one in its log, committed or not (paper, section 6).
StatusOr<std::vector<Configuration>> ReadConfigurations(
    store::Engine* engine, const LogMeta& meta,
    const std::function<void(const std::string&)>& damaged);

}  // namespace raftkv::tools::dump
