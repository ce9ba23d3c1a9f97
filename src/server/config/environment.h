// Reads flags from environment variables, with etcd's names: ETCD_DATA_DIR sets --data-dir.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace raftkv::server {

struct Environment {
  std::vector<std::string> flags;    // such as "--data-dir=/var/lib/etcd"
  std::vector<std::string> used;     // the variables from which `flags` were read
  std::vector<std::string> unknown;  // variables that begin with ETCD_ but name no flag
};

// Returns the flags of `app` that `variables` set. `variables` are "NAME=value" and end with a null
// pointer; null means none. A flag in `arguments` overrides its variable. As in etcd, empty
// variables are ignored. If there is a config file, all variables except ETCD_CONFIG_FILE are
// ignored.
Environment ReadEnvironment(const CLI::App& app, const std::vector<std::string>& arguments,
                            const char* const* variables);

}  // namespace raftkv::server
