// Writes trees as YAML that is safe to show on a terminal. yaml-cpp's emitter is not used, because
// it leaves strings such as "true" and "80" unquoted, and passes on what turns text around.
#pragma once

#include <string>

#include "decode/tree.h"

namespace raftkv::decode {

// Lays a tree out as kubectl does. The text ends with a line feed.
std::string ToYaml(const Tree& tree);

// Writes a tree on one line, as JSON, which is YAML too.
std::string ToOneLine(const Tree& tree);

}  // namespace raftkv::decode
