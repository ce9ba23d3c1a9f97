// Defines and checks the flags of raftkvd that are about users. Those that etcd has keep its names
// and meanings.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "server/config/options.h"

namespace CLI {
class App;
}

namespace raftkv::server {

// Holds the values of the flags that must be parsed before they go into ServerOptions.
struct AuthFlags {
  std::string token = "simple";
  uint32_t token_ttl_s = 300;
  std::string audit_level = "write";
};

// Adds the flags to `app`, which fills in `options` and `flags` when it parses. Both must live
// until then.
void DefineAuthFlags(CLI::App* app, ServerOptions* options, AuthFlags* flags);

// Sets the remaining options. Returns kInvalidArgument if something is wrong, with a message that
// says what to do.
Status ResolveAuthFlags(const AuthFlags& flags, ServerOptions* options,
                        std::vector<std::string>* warnings);

}  // namespace raftkv::server
