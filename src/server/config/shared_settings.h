// Lists the settings that must be alike on all members, because otherwise an election or a client's
// choice of member changes how the cluster behaves. `raftkvctl doctor` compares them.
#pragma once

#include <map>
#include <string>
#include "server/config/options.h"

namespace raftkv::server {

// Returns their values by flag, without secrets.
std::map<std::string, std::string> SharedSettings(const ServerOptions& options,
                                                  const std::string& backup_key_id);

}  // namespace raftkv::server
