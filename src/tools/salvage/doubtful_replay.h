// Applies what is left of the log to a draft, and follows the doubts from key to key.
//
// An entry that reads nothing in doubt does what it did in the cluster. Any other is applied as it most
// likely was, and all that it can write is in doubt from then on.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/salvage/draft.h"
#include "tools/salvage/remains/log_remains.h"

namespace raftkv::tools::dump {

struct ReplayPlan {
  const LogRemains* log = nullptr;
  bool is_etcd = false;
  std::string secret;
  // The revisions that stored states are known to have had at some entries.
  std::map<Index, int64_t> checkpoints;
};

struct ReplayResult {
  uint64_t entries = 0;
  bool has_missed_checkpoint =
      false;  // the log does not lead to a stored state; the draft is of no use
};

StatusOr<ReplayResult> ReplayWithDoubts(const ReplayPlan& plan, Draft* draft);

}  // namespace raftkv::tools::dump
