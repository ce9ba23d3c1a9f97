// Reads the variables and the small files that say how to reach a place.
#pragma once

#include <initializer_list>
#include <string>

#include "common/status.h"

namespace raftkv::backup {

// Returns `flag` or, if that is empty, the first of the environment's `variables` that is not.
std::string FlagOrVariable(const std::string& flag, std::initializer_list<const char*> variables);

// Returns the bytes of a file of up to 1 MiB, or kInvalidArgument. `what` is its name in messages,
// such as "the key file".
StatusOr<std::string> ReadSettingsFile(const std::string& path, const std::string& what);

// Turns Unicode's spaces into plain ones, and drops the characters that can't be seen.
std::string WithoutInvisibles(const std::string& text);

// Returns a value without what pasting brings along: invisible characters, spaces and quotes around
// it, and a comment behind it.
std::string CleanPasted(const std::string& pasted);

}  // namespace raftkv::backup
