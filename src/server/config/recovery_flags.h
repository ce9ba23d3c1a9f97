// Defines the flags of raftkvd for bad days: the continuous backup, healing, and a lost majority.
#pragma once

#include "server/config/options.h"

namespace CLI {
class App;
}

namespace raftkv::server {

// Adds the flags to `app`, which fills in `options` when it parses.
void DefineRecoveryFlags(CLI::App* app, ServerOptions* options);
Status CheckRestoreFlags(const ServerOptions& options);

}  // namespace raftkv::server
