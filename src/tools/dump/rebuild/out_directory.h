// Checks the path at which a command is to make a new directory (--out).
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::tools::dump {

// Checks that `out` is empty or new, that its parent directory exists, and that it is not
// `source` or inside it, under any name. Otherwise returns kFailedPrecondition with advice. Changes
// nothing.
Status CheckOutDirectory(const std::string& out, const std::string& source);

}  // namespace raftkv::tools::dump
