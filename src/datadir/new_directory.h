// Holds what a start and a restore both do with a data directory that has no database yet.
#pragma once

#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::datadir {

// Makes the directory durably, if it is missing, and closes it to other users.
Status MakePrivateDirectory(const std::string& path);

// Returns whether a directory with an entry of this name still counts as empty.
bool HoldsNoData(std::string_view name);

}  // namespace raftkv::datadir
