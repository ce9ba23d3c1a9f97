// Prints which prefixes take the space and the writes, for raftkv-dump and raftkvctl.
#pragma once

#include <string>

#include "common/usage/prefix_tree.h"

namespace raftkv::tools {

// Returns a key for people. Letters of any alphabet stay as they are.
std::string KeyLabel(const std::string& key);

// Returns lines with headings, without a final newline.
std::string UsageTable(const PrefixUsage& all);

}  // namespace raftkv::tools
