// Draws which prefixes take the space and the writes.
#pragma once

#include <string>

#include "common/usage/prefix_tree.h"

namespace raftkv::tools::dump {

// Returns an SVG file with one chart for each. A prefix is as wide as its share, and has its parts
// below it.
std::string UsagePicture(const PrefixUsage& all, const std::string& title);

}  // namespace raftkv::tools::dump
