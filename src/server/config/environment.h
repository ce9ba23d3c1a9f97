// Reads flags from environment variables, with etcd's names: ETCD_DATA_DIR sets --data-dir.
#pragma once

#include <string>
#include <vector>

#include "server/config/settings.h"

namespace raftkv::server {

struct Environment {
  Settings settings;
  std::vector<std::string> used;     // the variables from which they were read
  std::vector<std::string> unknown;  // variables that begin with ETCD_ but name no flag
};

// Returns the flags that `variables` set. `variables` are "NAME=value" and end with a null pointer;
// null means none. A flag in `command_line` overrides its variable. As in etcd, empty variables are
// ignored. If there is a config file, all variables except ETCD_CONFIG_FILE are ignored.
StatusOr<Environment> ReadEnvironment(const KnownFlags& flags, const Settings& command_line,
                                      const char* const* variables);

}  // namespace raftkv::server
