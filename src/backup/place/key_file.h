// Reads the key with which backups are encrypted.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::backup {

// Returns the key's bytes, at least 32. The file has them raw, in hex or in base64. How an editor
// has saved the text, and what was pasted with it, does not change the key.
//
// Version 0.3.0 took a text with any unusual character for a raw key. For such a file, that key
// comes second, so that what was written with it still opens.
StatusOr<std::vector<std::string>> ReadKeyFile(const std::string& path);

}  // namespace raftkv::backup
