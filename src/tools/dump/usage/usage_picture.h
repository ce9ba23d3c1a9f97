// Draws which prefixes take the space and the writes.
#pragma once

#include <string>

#include "tools/dump/usage/prefix_tree.h"

namespace raftkv::tools::dump {

// Returns an SVG file with one chart for each. A prefix is as wide as its share, and has its parts
// below it.
std::string UsagePicture(const PrefixUsage& all, const std::string& title);

// Returns a key for people. Letters of any alphabet stay as they are.
std::string KeyLabel(const std::string& key);

}  // namespace raftkv::tools::dump
