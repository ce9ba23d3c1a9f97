#include "server/config/settings.h"

#include <algorithm>
#include <utility>

#include "common/cli/nearest.h"

namespace raftkv::server {

const Setting* Settings::Find(std::string_view name) const {
  const auto last = std::ranges::find(all.rbegin(), all.rend(), name, &Setting::name);
  return last == all.rend() ? nullptr : &*last;
}

StatusOr<Settings> ReadCommandLine(const std::vector<std::string>& arguments,
                                   const KnownFlags& flags) {
  Settings settings;
  for (auto next = arguments.begin(); next != arguments.end();) {
    const std::string& argument = *next++;
    // A script with Windows' line ends leaves a CR behind its last argument.
    const auto without_cr = [&](std::string text) {
      if (next == arguments.end() && text.ends_with('\r')) text.pop_back();
      return text;
    };
    // An installer's template leaves an empty argument where it has no more flags to add.
    if (without_cr(argument).empty() || argument == "--") continue;
    if (argument == "gateway" || argument == "grpc-proxy") {
      return InvalidArgument("raftkvd has no " + argument +
                             "; keep etcd's program for that, with raftkv's nodes as --endpoints");
    }
    if (!argument.starts_with('-')) {
      return InvalidArgument("'" + argument +
                             "' is not a flag; write flags like --name=n1, and a switch's value "
                             "like --client-cert-auth=true");
    }
    const std::string text = without_cr(argument.substr(argument.starts_with("--") ? 2 : 1));
    const size_t equals = text.find('=');
    const std::string name = text == "h" ? "help" : text.substr(0, equals);
    const auto flag = flags.find(name);
    if (flag == flags.end()) {
      std::vector<std::string> names;
      for (const auto& [each, known] : flags) names.push_back(each);
      return InvalidArgument("--" + name + " is not a flag; the nearest is --" +
                             cli::FindNearest(name, names).name +
                             ", and raftkvd --help lists more");
    }
    std::string value = equals == std::string::npos ? "true" : text.substr(equals + 1);
    if (equals == std::string::npos && flag->second.kind != KnownFlag::Kind::kSwitch) {
      if (next == arguments.end()) return InvalidArgument("--" + name + " needs a value");
      value = *next++;
      value = without_cr(value);
    }
    const Setting* const earlier = settings.Find(flag->second.name);
    if (earlier != nullptr && flag->second.is_repeatable) {
      value.insert(0, earlier->value + ",");
    } else if (earlier != nullptr && earlier->value != value) {
      settings.warnings.push_back("--" + name + " is given twice; the last one counts");
    }
    settings.all.push_back({flag->second.name, std::move(value)});
  }
  return settings;
}

std::vector<std::string> KeyNames(const KnownFlags& flags) {
  std::vector<std::string> names;
  for (const auto& [name, flag] : flags) {
    if (!flag.is_command_line_only) names.push_back(name);
  }
  return names;
}

}  // namespace raftkv::server
