// Finds the data directory of a node on this machine. That needs neither a login nor a node that serves.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tools::ctl {

// Returns the directory of the node that listens at one of `endpoints`. Unless the user has chosen those, the
// machine's only node will do too, and so will the directory of the packages.
StatusOr<std::string> FindLocalNode(const std::vector<std::string>& endpoints, bool are_chosen);

// Returns the node's own directory, which is a folder in that of etcd after a takeover.
StatusOr<std::string> OwnDirectory(const std::string& given);
bool IsInUse(const std::string& data_dir);

}  // namespace raftkv::tools::ctl
