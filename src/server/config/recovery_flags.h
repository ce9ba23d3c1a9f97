// Defines the flags of raftkvd for bad days: the continuous backup, healing, and a lost majority.
#pragma once

#include "server/config/options.h"
#include "server/config/settings.h"

namespace CLI {
class App;
}

namespace raftkv::server {

// Adds the flags to `app`, which fills in `options` when it parses.
void DefineRecoveryFlags(CLI::App* app, ServerOptions* options);
Status CheckRestoreFlags(const ServerOptions& options);

// Where a capital M in --backup-retention may mean minutes or months, takes months, which deletes
// less, and warns. Releases accept it, so it can't be refused. The flags must have been parsed.
void ResolveRetention(const Settings& settings, ParsedOptions* parsed);

}  // namespace raftkv::server
