// Reads the key with which backups are encrypted.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::backup {

// Returns the key's bytes, at least 32. The file has them raw, in hex or in base64. How an editor
// has saved the text does not change the key.
StatusOr<std::string> ReadKeyFile(const std::string& path);

}  // namespace raftkv::backup
