// Holds some inodes of the data's disk, and gives them back when another program has taken the rest.
//
// An alarm alone would come too late: even a member that refuses puts makes new files, to flush what
// it has. The spares are empty files without a name, so the system frees them when the process ends.
// They belong to the whole process, and these functions are thread-safe.
#pragma once

#include <optional>
#include <string>

#include "common/files/inodes.h"

namespace raftkv {

// Gives spares back if they are needed, or takes them again if there are plenty. Returns the count
// from before that.
std::optional<Inodes> BalanceSpareInodes(const std::string& directory);

// Gives one back, for a file that could not be made. Returns false if none is left.
bool ReleaseSpareInode();

}  // namespace raftkv
