// Finds files of the checkout and of the build. Only one small unit knows where those are, so that ccache can share all
// others between checkouts.
#pragma once

#include <string>

namespace raftkv {

// Returns the absolute form of a path such as "tests/testdata".
std::string SourcePath(const std::string& relative);
// Does the same for a path in the build directory, such as "bin/raftkvd".
std::string BuildPath(const std::string& relative);

}  // namespace raftkv
