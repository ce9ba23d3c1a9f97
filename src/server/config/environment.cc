#include "server/config/environment.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <string_view>

namespace raftkv::server {
namespace {

constexpr std::string_view kPrefix = "ETCD_";
constexpr std::string_view kConfigFile = "config-file";

std::string FlagOf(std::string_view variable) {
  std::string flag(variable.substr(kPrefix.size()));
  for (char& c : flag) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (c == '_') c = '-';
  }
  return flag;
}

// Returns whether the arguments contain the option, under any of its names.
bool IsGiven(const CLI::Option& option, const std::vector<std::string>& arguments) {
  const auto names_it = [&option](const std::string& argument) {
    if (!argument.starts_with("--")) return false;
    return option.check_lname(argument.substr(2, argument.find('=') - 2));
  };
  return std::ranges::any_of(arguments, names_it);
}

}  // namespace

Environment ReadEnvironment(const CLI::App& app, const std::vector<std::string>& arguments,
                            const char* const* variables) {
  std::map<std::string, std::string> values;  // by variable
  for (; variables != nullptr && *variables != nullptr; ++variables) {
    const std::string_view variable(*variables);
    const size_t equals = variable.find('=');
    if (!variable.starts_with(kPrefix) || equals == std::string_view::npos) continue;
    if (equals + 1 < variable.size()) {
      values.emplace(variable.substr(0, equals), variable.substr(equals + 1));
    }
  }
  const CLI::Option* config = app.get_option_no_throw("--" + std::string(kConfigFile));
  const bool has_config =
      values.contains("ETCD_CONFIG_FILE") || (config != nullptr && IsGiven(*config, arguments));
  Environment found;
  for (const auto& [variable, value] : values) {
    const std::string flag = FlagOf(variable);
    const CLI::Option* option = app.get_option_no_throw("--" + flag);
    // ETCD_VERSION must not act as --version: container images often set it.
    if (option == nullptr || (!option->get_configurable() && flag != kConfigFile)) {
      found.unknown.push_back(variable);
    } else if (!IsGiven(*option, arguments) && (!has_config || flag == kConfigFile)) {
      found.flags.push_back("--" + flag + "=" + value);
      found.used.push_back(variable);
    }
  }
  return found;
}

}  // namespace raftkv::server
