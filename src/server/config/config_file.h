// Reads a config file: raftkv's in TOML, or etcd's in YAML. The content tells which it is.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

// Returns the settings in the file, of which there must be one. Errors and warnings name the file, the
// line and the key.
StatusOr<Settings> ReadConfigFile(const std::string& path, const KnownFlags& flags);

// Does the same for a file's content. Errors and warnings begin with the line.
StatusOr<Settings> ReadConfigText(std::string text, const KnownFlags& flags);

}  // namespace raftkv::server
