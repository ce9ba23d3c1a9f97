#include "server/config/plain_lines.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <exception>
#include <map>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include "common/text.h"

namespace raftkv::server {
namespace {

// Finds what CLI11 would misread without a word: it takes a quote that is not closed for a part of
// the value, and cuts a value off at a '#'.
std::optional<std::string> QuoteProblem(std::string_view line) {
  char quote = 0;
  if (line.starts_with(';')) return std::nullopt;
  for (const char c : line) {
    if (quote == 0 && c == '#') return std::nullopt;
    if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else if (c == quote) {
      quote = 0;
    } else if (c == '#') {
      return "";
    }
  }
  if (quote == 0) return std::nullopt;
  return std::string("a quote (") + quote + ") is not closed";
}

}  // namespace

std::string KeyInLine(std::string line) {
  CLI::detail::trim(line);
  if (line.starts_with(';') || line.starts_with('[')) return "";
  std::string key = CLI::detail::trim_copy(line.substr(0, line.find_first_of("=#")));
  CLI::detail::remove_quotes(key);
  return key.starts_with("--") ? key.substr(2) : key;
}

PlainLines ReadPlainLines(const std::string& text) {
  std::map<std::string, std::pair<int, std::string>> lines;  // number and text, by key
  std::istringstream in(text);
  std::string line;
  int line_of_backslash = 1;
  for (int number = 1; std::getline(in, line); ++number) {
    if (line.contains('\\')) line_of_backslash = number;
    CLI::detail::trim(line);
    const std::string key = KeyInLine(line);
    constexpr int kBracketsMax = 100;
    if (std::ranges::count(line, '[') + std::ranges::count(line, '{') > kBracketsMax) {
      return {{}, number, "its brackets are nested too deeply"};
    }
    // CLI11 would need memory for the square of the number of parts.
    if (line.starts_with('[') && line.find('.') < line.find(']')) {
      return {{}, number, "raftkv's keys are in no section; remove this line"};
    }
    if (const std::optional<std::string> problem = QuoteProblem(line)) {
      return {{}, number, problem->empty() ? "" : *problem + " in the value of '" + key + "'"};
    }
    const auto [first, is_new] = lines.emplace(key, std::pair(number, line));
    if (is_new || key.empty() || !line.contains('=')) continue;
    return {{},
            number,
            "'" + key + "' is set already, in line " + std::to_string(first->second.first) +
                "; remove one of them"};
  }
  PlainLines read;
  std::istringstream again(text);
  std::vector<CLI::ConfigItem> items;
  try {
    items = CLI::ConfigTOML().from_config(again);
  } catch (const std::exception& error) {
    // From version 2.4 on, CLI11 reads escape sequences, and throws at a wrong one.
    return {{}, line_of_backslash, std::string(error.what()) + "; put the value in single quotes"};
  }
  for (const CLI::ConfigItem& item : items) {
    if (item.name == "++" || item.name == "--") continue;  // the borders of a section
    const std::string key = KeyInLine(item.fullname());
    const auto& [number, written] = lines[lines.contains(key) ? key : KeyInLine(item.name)];
    // CLI11 splits a value at commas, and if there are none, at spaces.
    if (item.inputs.size() > 1 && written.find_first_of(",[") == std::string::npos) {
      return {{}, number, "the value of '" + key + "' has a space, so it needs quotes"};
    }
    read.settings.push_back({.value = Join(item.inputs, ","), .key = key, .line = number});
  }
  return read;
}

}  // namespace raftkv::server
