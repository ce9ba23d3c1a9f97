// Reads and shows which history a directory holds (common/ids/cluster_history.h).
#pragma once

#include <string>

#include "common/ids/cluster_history.h"
#include "common/status.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// An id that the cluster has got during the node's last run is found only once it is flushed.
StatusOr<ClusterHistory> ReadHistory(const NodeDirectory& directory);

// Takes the result of ClusterHistoryJson, or null.
std::string HistoryText(const Json& history);

}  // namespace raftkv::tools::dump
