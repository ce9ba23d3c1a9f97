// Raises the revision of a cluster that takes over another cluster's data and clients.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Raises the cluster's revision above `revision`, and compacts its history. Returns false if the
// cluster refuses: it is etcd, a held upgrade forbids it, or the user lacks the role root.
StatusOr<bool> RaiseRevisionAbove(Client* client, int64_t revision);

}  // namespace raftkv::tools::ctl
