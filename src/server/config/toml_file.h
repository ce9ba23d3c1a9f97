// Reads raftkv's own config file, which is TOML with the flags' names as keys.
#pragma once

#include <string>

#include "common/status.h"
#include "server/config/settings.h"

namespace raftkv::server {

// Works as ReadConfigText does. A text that is not TOML may still be one of plain_lines.h.
StatusOr<Settings> ReadToml(const std::string& text, const KnownFlags& flags);

}  // namespace raftkv::server
