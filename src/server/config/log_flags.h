// Defines and checks the flags of raftkvd that say what is logged, and where.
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
struct LogFlags {
  bool debug = false;
  std::string outputs = "stderr";
  bool rotates = false;
  std::string rotation;
  std::string slow_request;
  std::string slow_apply;
};

// Adds the flags to `app`, which fills in `options` and `flags` when it parses.
void DefineLogFlags(CLI::App* app, ServerOptions* options, LogFlags* flags);

// Sets the remaining options, and adds a sentence to `notes` for what has no effect.
Status ResolveLogFlags(const LogFlags& flags, ServerOptions* options,
                       std::vector<std::string>* notes);

}  // namespace raftkv::server
