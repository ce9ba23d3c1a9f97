#include "server/config/etcd_yaml.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/core.h>
#include <yaml-cpp/depthguard.h>
#include <yaml-cpp/yaml.h>

#include <map>
#include <utility>
#include <vector>

#include "common/cli/nearest.h"
#include "common/text.h"

namespace raftkv::server {
namespace {

// Holds a section's keys with their flags. A key with the flag "" has no effect in etcd either.
using Section = std::map<std::string, std::string>;

Section TlsSection(const std::string& prefix) {
  const std::string port = prefix.empty() ? "client-" : prefix;
  Section section = {
      {"allowed-cn", port + "cert-allowed-cn"},
      {"allowed-hostname", port + "cert-allowed-hostname"},
      {"crl-file", port + "crl-file"},
      {"skip-client-san-verification", prefix.empty() ? "" : "peer-skip-client-san-verification"}};
  for (const char* key : {"cert-file", "key-file", "client-cert-file", "client-key-file",
                          "trusted-ca-file", "client-cert-auth", "auto-tls"}) {
    section[key] = prefix + key;
  }
  return section;
}

std::map<std::string, Section> Sections() {
  return {
      {"client-transport-security", TlsSection("")},
      {"peer-transport-security", TlsSection("peer-")},
      {"socket-options",
       {{"reuse-port", "socket-reuse-port"}, {"reuse-address", "socket-reuse-address"}}},
      {"discovery-config", {{"token", "discovery-token"}, {"endpoints", "discovery-endpoints"}}}};
}

class YamlReader {
 public:
  explicit YamlReader(const KnownFlags* flags) : flags_(flags) {
    for (const std::string& name : KeyNames(*flags)) top_[name] = name;
    for (const auto& [name, section] : sections_) top_[name] = "";
  }

  StatusOr<Settings> Read(const YAML::Node& document) {
    RAFTKV_RETURN_IF_ERROR(ReadMap(document, top_, "", /*depth=*/0));
    return std::move(settings_);
  }

 private:
  static std::string At(const YAML::Node& node, const std::string& problem) {
    return fmt::format("line {}: {}", node.Mark().line + 1, problem);
  }

  // `prefix` is the name of the section with a dot, or "".
  Status ReadMap(const YAML::Node& map, const Section& keys, const std::string& prefix, int depth) {
    constexpr int kDepthMax = 4;  // a map may be merged into itself
    if (map.IsNull()) return Status::Ok();
    if (!map.IsMap() || depth > kDepthMax) {
      return InvalidArgument(At(map, "lines like 'key: value' are expected here" +
                                         (prefix.empty() ? "" : ", below '" + prefix + "'")));
    }
    // What is merged comes first, so that the map's own keys win.
    if (const YAML::Node merged = map["<<"]) {
      RAFTKV_RETURN_IF_ERROR(ReadMap(merged, keys, prefix, depth + 1));
    }
    for (const auto& entry : map) {
      const std::string& key = entry.first.Scalar();
      if (key == "<<") continue;
      const auto section = prefix.empty() ? sections_.find(key) : sections_.end();
      RAFTKV_RETURN_IF_ERROR(section != sections_.end()
                                 ? ReadMap(entry.second, section->second, key + ".", depth + 1)
                                 : ReadEntry(entry.first, entry.second, keys, prefix));
    }
    return Status::Ok();
  }

  Status ReadEntry(const YAML::Node& name, const YAML::Node& node, const Section& keys,
                   const std::string& prefix) {
    const std::string key = prefix + name.Scalar();
    bool is_nested = node.IsMap();
    std::vector<std::string> parts;
    if (node.IsScalar()) parts.push_back(node.Scalar());
    for (size_t i = 0; node.IsSequence() && i < node.size(); ++i) {
      is_nested = is_nested || node[i].IsMap() || node[i].IsSequence();
      parts.push_back(node[i].Scalar());
    }
    std::string value = Join(parts, ",");
    if (value.empty() && !is_nested) return Status::Ok();  // to etcd, that means "not set"
    const auto known = keys.find(name.Scalar());
    if (known == keys.end()) return OnUnknown(name, key, keys);
    if (known->second.empty()) return Status::Ok();
    if (is_nested) {
      return InvalidArgument(At(name, "'" + key + "' takes one value or a list, not more keys"));
    }
    const std::string& flag = flags_->at(known->second).name;
    // The file has durations as numbers of nanoseconds. These are the ones that have an effect.
    const bool is_duration = flag == "watch-progress-notify-interval" ||
                             (flag == "corrupt-check-time" && key != "corrupt-check-time-s") ||
                             flag.contains("warning-");
    if (double number = 0; is_duration && absl::SimpleAtod(value, &number)) {
      value = fmt::format("{:.0f}ns", number);
    }
    settings_.all.push_back({flag, std::move(value), key, name.Mark().line + 1});
    return Status::Ok();
  }

  Status OnUnknown(const YAML::Node& name, const std::string& key, const Section& keys) {
    std::vector<std::string> names;
    for (const auto& [each, flag] : keys) names.push_back(each);
    const cli::NearestName nearest = cli::FindNearest(name.Scalar(), names);
    const std::string problem =
        At(name, "the key '" + key + "' is not known; the nearest is '" + nearest.name + "'");
    // Guides still have this key of etcd 3.2, which only looks like a slip.
    if (name.Scalar() == "ca-file") {
      settings_.warnings.push_back(At(name, "'" + key + "' has no effect; use trusted-ca-file"));
      return Status::Ok();
    }
    if (nearest.is_typo) return InvalidArgument(problem);
    settings_.warnings.push_back(problem + ". It has no effect");
    return Status::Ok();
  }

  const KnownFlags* const flags_;
  const std::map<std::string, Section> sections_ = Sections();
  Section top_;
  Settings settings_;
};

}  // namespace

StatusOr<Settings> ReadEtcdYaml(const std::string& text, const KnownFlags& flags) {
  try {
    return YamlReader(&flags).Read(YAML::Load(text));
  } catch (const YAML::Exception& error) {
    const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n');
    const size_t number = std::min<size_t>(std::max(error.mark.line, 0), lines.size() - 1);
    const std::string key(
        absl::StripAsciiWhitespace(lines[number].substr(0, lines[number].find(':'))));
    std::string cause = error.msg;
    if (lines[number].substr(0, lines[number].find_first_not_of(" \t")).find('\t') !=
        std::string::npos) {
      cause = "indent it with spaces, not with tabs";
    }
    if (dynamic_cast<const YAML::DeepRecursion*>(&error)) cause = "it is nested too deeply";
    return InvalidArgument(
        fmt::format("line {}: '{}' is not valid YAML ({})", number + 1, key.substr(0, 100), cause));
  }
}

}  // namespace raftkv::server
