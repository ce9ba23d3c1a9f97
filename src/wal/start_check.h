// Decides whether a node may start on an intact log, and with which hard state. It compares the
// node's configuration, and what the node has promised (src/wal/fence.h), with what is in the
// database.
#pragma once

#include <optional>
#include <string>

#include "common/status.h"
#include "common/types.h"
#include "wal/fence.h"
#include "wal/log_store.h"

namespace raftkv::wal {

struct StartVerdict {
  // The hard state to continue with. It has the fence's term and vote if the database forgot them.
  HardState hard_state;
  bool forgot_vote = false;
  // Says what this node acknowledged and its log lacks; empty if nothing is missing. The other
  // members have the missing entries, or may have them. So the node starts and fetches them, and
  // until then votes only for members that have them.
  std::string lost;
};

// Decides whether `node` may start on `log`. `fence` is the record of the fence in `data_dir`, or
// nothing when there is no fence. Returns kFailedPrecondition when `node` was removed from its
// cluster. Returns kCorruption when entries are lost that only this node had; the node must not
// start then, and the message says what to do.
StatusOr<StartVerdict> CheckStart(const RecoveredLog& log, const std::optional<FenceRecord>& fence,
                                  NodeId node, const std::string& data_dir);

}  // namespace raftkv::wal
