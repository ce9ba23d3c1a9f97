// Adds advice to errors whose text does not say what to do.
#pragma once

#include <string_view>

namespace raftkv::tools::ctl {

// Returns advice to print after a server's error message, or an empty string.
std::string_view AdviceFor(std::string_view error);

}  // namespace raftkv::tools::ctl
