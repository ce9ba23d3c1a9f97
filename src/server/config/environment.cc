#include "server/config/environment.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <set>
#include <string_view>

#include "server/config/stray_spaces.h"

namespace raftkv::server {
namespace {

constexpr std::string_view kPrefix = "ETCD_";
constexpr std::string_view kConfigFile = "config-file";

std::string FlagOf(std::string_view variable) {
  std::string flag = absl::AsciiStrToLower(std::string(variable.substr(kPrefix.size())));
  std::ranges::replace(flag, '_', '-');
  return flag;
}

}  // namespace

StatusOr<Environment> ReadEnvironment(const KnownFlags& flags, const Settings& command_line,
                                      const char* const* variables) {
  std::map<std::string, std::string> values;  // by variable, as they are written
  std::set<std::string> with_stray_space;     // in their names
  for (; variables != nullptr && *variables != nullptr; ++variables) {
    std::string_view variable(*variables);
    // A file of variables that was saved on Windows leaves it there.
    if (variable.ends_with('\r')) variable.remove_suffix(1);
    const size_t equals = variable.find('=');
    if (equals == std::string_view::npos) continue;
    const std::string name = TrimStraySpaces(std::string(variable.substr(0, equals)));
    if (!name.starts_with(kPrefix)) continue;
    if (name != variable.substr(0, equals)) with_stray_space.insert(name);
    const std::string value(variable.substr(equals + 1));
    if (!TrimStraySpaces(value).empty()) values.emplace(name, value);
  }
  const bool has_config =
      values.contains("ETCD_CONFIG_FILE") || command_line.Find(kConfigFile) != nullptr;
  Environment found;
  for (const auto& [variable, value] : values) {
    const auto flag = flags.find(FlagOf(variable));
    const bool is_config = flag != flags.end() && flag->first == kConfigFile;
    // ETCD_VERSION must not act as --version: container images often set it.
    if (flag == flags.end() || (flag->second.is_command_line_only && !is_config)) {
      found.unknown.push_back(variable);
    } else if (command_line.Find(flag->second.name) == nullptr && (!has_config || is_config)) {
      const Setting setting{flag->second.name, TrimStraySpaces(value), variable};
      if (setting.value != value) RAFTKV_RETURN_IF_ERROR(CheckNoDataDependsOn(value, setting));
      if (with_stray_space.contains(variable))
        RAFTKV_RETURN_IF_ERROR(CheckNoDataDependsOnKey(setting));
      found.settings.all.push_back(setting);
      found.used.push_back(variable);
    }
  }
  return found;
}

}  // namespace raftkv::server
