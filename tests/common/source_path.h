// Finds files of the checkout. Only one small unit knows where that is, so that ccache can share all
// others between checkouts.
#pragma once

#include <string>

namespace raftkv {

// Returns the absolute form of a path such as "tests/testdata".
std::string SourcePath(const std::string& relative);

}  // namespace raftkv
