#include "server/config/config_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <fstream>
#include <utility>
#include <vector>

#include "backup/place/settings.h"
#include "common/formats/saved_text.h"
#include "server/config/etcd_yaml.h"
#include "server/config/stray_spaces.h"
#include "server/config/toml_file.h"

namespace raftkv::server {
namespace {

// Looks at the first line that is no comment. No key has a colon or an equals sign.
bool IsYaml(const std::string& text) {
  for (absl::string_view line : absl::StrSplit(text, '\n', absl::SkipWhitespace())) {
    line = absl::StripAsciiWhitespace(line);
    if (line.front() == '#' || line.front() == ';') continue;
    line = line.substr(0, line.find('#'));
    return line.front() == '{' || line.front() == '%' || line.substr(0, 3) == "---" ||
           line.find(':') < line.find('=');
  }
  return false;
}

StatusOr<std::string> LoadConfigFile(const std::string& path) {
  constexpr std::streamsize kBytesMax = 1 << 20;
  std::ifstream file(path, std::ios::binary);
  std::string text(kBytesMax, '\0');
  if (file.is_open()) file.read(text.data(), kBytesMax);
  if (!file.is_open() || file.bad()) {
    return InvalidArgument(SystemError("read --config-file " + path).message());
  }
  if (!file.eof()) return InvalidArgument(path + " has 1 MiB or more, so it is no config file");
  text.resize(static_cast<size_t>(file.gcount()));
  return text;
}

// `line` is the one that has the setting, with its stray spaces.
Status CheckWrittenValue(const std::string& line, const Setting& setting, bool is_yaml) {
  const size_t value_at = line.find(is_yaml ? ':' : '=') + 1;
  std::string written = line.substr(value_at);
  const std::string key = line.substr(0, value_at);
  if (backup::WithoutInvisibles(key) != key ||
      (is_yaml && !written.starts_with(' ') && TrimStraySpaces(written) != written)) {
    RAFTKV_RETURN_IF_ERROR(CheckNoDataDependsOnKey(setting));
  }
  if (is_yaml && !written.starts_with(' ')) return Status::Ok();  // as written, it is no value
  // The comment begins at the first '#' that is not one of the value's own.
  size_t comment = written.find('#');
  for (auto own = std::ranges::count(setting.value, '#'); own > 0 && comment != written.npos;
       --own) {
    comment = written.find('#', comment + 1);
  }
  written = written.substr(0, comment);
  absl::StripAsciiWhitespace(&written);
  const bool has_stray_space = TrimStraySpaces(written) != written;
  if (written.size() >= 2 && written.find_first_of("\"'") == 0 &&
      written.back() == written.front()) {
    written = written.substr(1, written.size() - 2);
  }
  const bool has_escape = !is_yaml && (written.contains('\\') || written.starts_with("\"\"") ||
                                       written.starts_with("''"));
  if (written == setting.value || (!has_stray_space && !has_escape)) return Status::Ok();
  const Status status = CheckNoDataDependsOn(written, setting);
  if (status.ok()) return status;
  return InvalidArgument("line " + std::to_string(setting.line) + ": " + status.message());
}

}  // namespace

StatusOr<Settings> ReadConfigText(std::string text, const KnownFlags& flags) {
  text = NormalizeText(std::move(text));
  if (text.contains('\0')) {
    return InvalidArgument("it is not a text file; save it as UTF-8");
  }
  const bool is_yaml = IsYaml(backup::WithoutInvisibles(text));
  const std::string clean = WithoutStraySpaces(text, is_yaml);
  RAFTKV_ASSIGN_OR_RETURN(Settings settings,
                          is_yaml ? ReadEtcdYaml(clean, flags) : ReadToml(clean, flags));
  const std::vector<std::string> lines = absl::StrSplit(text, '\n');
  for (const Setting& setting : settings.all) {
    if (setting.line < 1 || setting.line > std::ssize(lines)) continue;
    RAFTKV_RETURN_IF_ERROR(CheckWrittenValue(lines[setting.line - 1], setting, is_yaml));
  }
  return settings;
}

StatusOr<Settings> ReadConfigFile(const std::string& path, const KnownFlags& flags) {
  RAFTKV_ASSIGN_OR_RETURN(std::string text, LoadConfigFile(path));
  StatusOr<Settings> settings = ReadConfigText(std::move(text), flags);
  if (!settings.ok()) return InvalidArgument(path + ": " + settings.status().message());
  // A template has failed, or a write was cut off. With the defaults, the node would be a new cluster.
  if (settings->all.empty()) {
    return InvalidArgument(path +
                           " is empty, or sets no flag; write the node's settings into it, or "
                           "leave out --config-file");
  }
  for (std::string& warning : settings->warnings) warning.insert(0, path + ": ");
  return settings;
}

}  // namespace raftkv::server
