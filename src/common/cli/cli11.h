// Includes CLI11, for code that reads an argument into a std::optional<std::string>.
#pragma once

#include <optional>
#include <string>

#include <CLI/CLI.hpp>

#if CLI11_VERSION_MAJOR > 2 || CLI11_VERSION_MINOR > 4
// These versions take an empty argument for a missing one, but `put key ""` has a value.
template <>
inline bool CLI::detail::lexical_assign<std::optional<std::string>, std::optional<std::string>>(
    const std::string& input, std::optional<std::string>& output) {
  output = input;
  return true;
}
#endif
