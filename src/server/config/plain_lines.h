// Reads the config files that look like TOML but are not: with strings that have no quotes, comments
// behind ";", or a switch alone on its line. Releases took them, so they keep their meaning.
#pragma once

#include <string>
#include <vector>

#include "server/config/settings.h"

namespace raftkv::server {

struct PlainLines {
  std::vector<Setting> settings;  // with `key`, but without `name`
  int problem_line = 0;           // if not 0, the text can't be read
  std::string problem;            // empty if only TOML could read that line
};

PlainLines ReadPlainLines(const std::string& text);

// Returns the key that a line sets, or "".
std::string KeyInLine(std::string line);

}  // namespace raftkv::server
