#include "server/config/toml_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <toml++/toml.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/cli/nearest.h"
#include "common/text.h"
#include "server/config/plain_lines.h"

namespace raftkv::server {
namespace {

Status InLine(int line, const std::string& problem) {
  return InvalidArgument("line " + std::to_string(line) + ": " + problem);
}

// Finds each key's flag. A misspelt key must not be ignored: the operator believes it is in force.
StatusOr<Settings> WithNames(std::vector<Setting> read, const KnownFlags& flags) {
  std::ranges::stable_sort(read, {}, &Setting::line);
  Settings settings;
  for (Setting& setting : read) {
    const auto flag = flags.find(setting.key);
    if (flag == flags.end() || flag->second.is_command_line_only) {
      return InLine(setting.line, "the key '" + setting.key + "' is not known; the nearest is '" +
                                      cli::FindNearest(setting.key, KeyNames(flags)).name + "'");
    }
    setting.name = flag->second.name;
    const Setting* const earlier = settings.Find(setting.name);
    if (earlier != nullptr && earlier->key == setting.key) {
      return InLine(setting.line, "'" + setting.key + "' is set already, in line " +
                                      std::to_string(earlier->line) + "; remove one of them");
    }
    // Of two names of one flag, the first counts.
    if (earlier == nullptr) settings.all.push_back(std::move(setting));
  }
  return settings;
}

class TomlReader {
 public:
  TomlReader(const std::string& text, const KnownFlags* flags)
      : lines_(absl::StrSplit(text, '\n')), flags_(flags) {}

  std::string LineAt(size_t number) const {
    return number >= 1 && number <= lines_.size() ? lines_[number - 1] : "";
  }

  // `prefix` is the name of the table with a dot, or "".
  Status Read(const toml::table& table, const std::string& prefix,
              std::vector<Setting>* out) const {
    for (const auto& [name, node] : table) {
      const std::string key = prefix + KeyInLine(std::string(name.str()));
      const int line = static_cast<int>(name.source().begin.line);
      if (node.is_table() && prefix.empty()) {
        const bool is_top = absl::AsciiStrToLower(key) == "default";
        RAFTKV_RETURN_IF_ERROR(Read(*node.as_table(), is_top ? "" : key + ".", out));
        continue;
      }
      std::vector<std::string> parts;
      if (const toml::array* const list = node.as_array()) {
        for (const toml::node& each : *list) parts.push_back(TextOf(each, key));
      } else {
        parts.push_back(TextOf(node, key));
      }
      if (std::ranges::count(parts, kNested) > 0) {
        return InLine(line, "'" + key + "' takes a string, a number, true or false, or one list");
      }
      out->push_back({.value = Join(parts, ","), .key = key, .line = line});
    }
    return Status::Ok();
  }

 private:
  static constexpr std::string_view kNested = "\xff";  // no string of TOML is that

  std::string TextOf(const toml::node& node, const std::string& key) const {
    if (node.is_string()) return node.as_string()->get();
    if (!node.is_value()) return std::string(kNested);
    const auto flag = flags_->find(key);
    const bool counts = key == "auto-compaction-retention" ||
                        (flag != flags_->end() && flag->second.kind == KnownFlag::Kind::kNumber);
    if (node.is_integer() && counts) return std::to_string(node.as_integer()->get());
    // A name such as 1.10 or 2026-01-02 means those very characters.
    const toml::source_region& place = node.source();
    const std::string line = LineAt(place.begin.line);
    return line.substr(std::min<size_t>(place.begin.column - 1, line.size()),
                       place.end.column - place.begin.column);
  }

  const std::vector<std::string> lines_;
  const KnownFlags* const flags_;
};

// toml++ recurses for each part of a dotted key, and limits only the depth of brackets. Nothing but
// a parser could tell which dots are in keys, so all count.
Status CheckDots(const std::string& text) {
  constexpr int kDotsMax = 5000;
  int dots = 0;
  int line = 1;
  for (const char c : text) {
    if (c == '\n') ++line;
    if (c == '.' && ++dots > kDotsMax) {
      return InLine(line,
                    "the file has more than " + std::to_string(kDotsMax) +
                        " dots, so its keys may be nested too deeply; raftkv's keys have none");
    }
  }
  return Status::Ok();
}

}  // namespace

StatusOr<Settings> ReadToml(const std::string& text, const KnownFlags& flags) {
  RAFTKV_RETURN_IF_ERROR(CheckDots(text));
  const TomlReader reader(text, &flags);
  std::vector<Setting> read;
  try {
    RAFTKV_RETURN_IF_ERROR(reader.Read(toml::parse(text), "", &read));
  } catch (const toml::parse_error& error) {
    const PlainLines plain = ReadPlainLines(text);
    if (plain.problem_line == 0) return WithNames(plain.settings, flags);
    // The reader that has come further knows better what the file is meant to be.
    const int line = static_cast<int>(error.source().begin.line);
    if (plain.problem_line >= line && !plain.problem.empty()) {
      return InLine(plain.problem_line, plain.problem);
    }
    return InLine(line, "'" + KeyInLine(reader.LineAt(line)) + "' is not valid TOML (" +
                            std::string(error.description()) + "); strings need quotes");
  }
  return WithNames(std::move(read), flags);
}

}  // namespace raftkv::server
