// Predicts what a node would find if it started on a directory.
#pragma once

#include <string>

#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "wal/log_store.h"
#include "wal/start_check.h"

namespace raftkv::tools::dump {

struct StartOutlook {
  wal::RecoveredLog log;
  store::AppliedRecord applied;
  wal::StartVerdict verdict;
  bool has_fence = false;
  // The last entry that the node applies again from the log before it serves. The entries in
  // (applied, replay_to] are known to be committed, but are not in the applied state.
  Index replay_to;
};

// Checks whether a node would start on the data directory `path`, whose database is `engine`. Runs
// the same checks as a start does once the database is open, and reads the whole log. An error says
// why the node would not start. kFailedPrecondition means that it must not start, though nothing is
// damaged.
StatusOr<StartOutlook> ForeseeStart(const std::string& path, store::Engine* engine);

}  // namespace raftkv::tools::dump
