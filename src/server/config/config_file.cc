#include "server/config/config_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <fstream>
#include <utility>

#include "backup/place/settings.h"
#include "common/formats/saved_text.h"
#include "server/config/etcd_yaml.h"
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

}  // namespace

StatusOr<Settings> ReadConfigText(std::string text, const KnownFlags& flags, StraySpaces spaces) {
  text = NormalizeText(std::move(text));
  if (text.contains('\0')) {
    return InvalidArgument("it is not a text file; save it as UTF-8");
  }
  if (spaces == StraySpaces::kIgnored) {
    text = WithoutStraySpaces(text, IsYaml(backup::WithoutInvisibles(text)));
  }
  return IsYaml(text) ? ReadEtcdYaml(text, flags) : ReadToml(text, flags);
}

StatusOr<Settings> ConfigFiles::Read(const std::string& path, const KnownFlags& flags,
                                     StraySpaces spaces) {
  if (!texts_.contains(path)) texts_.emplace(path, LoadConfigFile(path));
  const StatusOr<std::string>& text = texts_.at(path);
  if (!text.ok()) return text.status();
  StatusOr<Settings> settings = ReadConfigText(*text, flags, spaces);
  if (!settings.ok()) return InvalidArgument(path + ": " + settings.status().message());
  if (settings->all.empty())
    settings->warnings.emplace_back("it sets nothing, so the defaults apply");
  for (std::string& warning : settings->warnings) warning.insert(0, path + ": ");
  return settings;
}

}  // namespace raftkv::server
