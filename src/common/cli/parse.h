// Parses a command line, and says what was probably meant if it is wrong.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/cli/help.h"

namespace raftkv::cli {

// Returns the arguments as CLI::App::parse needs them: the last one first, and escaped where CLI11
// would change them.
std::vector<std::string> ForCli11(std::vector<std::string> words);

// Calls SetHelp, and parses the arguments. Returns nothing if the program should go on. Otherwise it
// has printed the help or the version and returns 0, or a mistake and returns CLI11's number for it.
std::optional<int> Parse(CLI::App* app, int argc, const char* const* argv,
                         const std::vector<Topic>& topics = {});

}  // namespace raftkv::cli
