#include "server/http/http_target.h"

#include <algorithm>

#include "common/formats/integer.h"
#include "common/percent.h"

namespace raftkv::server {

StatusOr<Target> ParseTarget(std::string_view raw) {
  const Status malformed(Code::kInvalidArgument,
                         "malformed percent-encoding in the URL; encode bytes as %XX");
  Target target;
  const size_t mark = std::min(raw.find('?'), raw.size());
  const auto path = PercentDecode(raw.substr(0, mark));
  if (!path) return malformed;
  target.path = *path;
  std::string_view rest = mark < raw.size() ? raw.substr(mark + 1) : "";
  while (!rest.empty()) {
    const size_t amp = std::min(rest.find('&'), rest.size());
    std::string pair(rest.substr(0, amp));
    std::ranges::replace(pair, '+', ' ');
    rest.remove_prefix(std::min(amp + 1, rest.size()));
    const size_t equals = std::min(pair.find('='), pair.size());
    const auto name = PercentDecode(pair.substr(0, equals));
    const auto value = PercentDecode(equals < pair.size() ? pair.substr(equals + 1) : "");
    if (!name || !value) return malformed;
    const auto earlier = target.query.find(*name);
    if (earlier != target.query.end() && earlier->second != *value) target.ambiguous = *name;
    target.query[*name] = *value;
  }
  return target;
}

Status RefuseUnknownParameters(const Target& target,
                               std::initializer_list<std::string_view> known) {
  for (const auto& [name, value] : target.query) {
    if (std::find(known.begin(), known.end(), name) == known.end()) {
      return {Code::kInvalidArgument, "unknown query parameter '" + name + "'"};
    }
  }
  if (target.ambiguous.empty()) return Status::Ok();
  return InvalidArgument("query parameter '" + target.ambiguous + "' is given twice");
}

std::string TextParameter(const Target& target, const std::string& name) {
  const auto it = target.query.find(name);
  return it == target.query.end() ? std::string() : it->second;
}

std::optional<int64_t> ReadNumber(std::string_view text) {
  const std::optional<int64_t> value = ParseInteger<int64_t>(text);
  return value >= 0 ? value : std::nullopt;
}

StatusOr<int64_t> NumberParameter(const Target& target, const std::string& name, int64_t fallback) {
  const auto it = target.query.find(name);
  if (it == target.query.end()) return fallback;
  const std::optional<int64_t> value = ReadNumber(it->second);
  if (!value) return InvalidArgument("query parameter '" + name + "' is not a number");
  return *value;
}

StatusOr<bool> BoolParameter(const Target& target, const std::string& name) {
  const auto it = target.query.find(name);
  if (it == target.query.end() || it->second == "false") return false;
  if (it->second == "true") return true;
  return Status(Code::kInvalidArgument, "query parameter '" + name + "' is not true or false");
}

StatusOr<bool> SerializableParameter(const Target& target) {
  const auto it = target.query.find("consistency");
  if (it == target.query.end() || it->second == "linearizable") return false;
  if (it->second == "serializable") return true;
  return Status(Code::kInvalidArgument, "consistency is 'linearizable' or 'serializable'");
}

KeyRange KeysWithPrefix(const std::string& prefix) {
  // The smallest key that is above every key with this prefix.
  std::string end = prefix;
  while (end.ends_with('\xff')) end.pop_back();
  if (end.empty()) {
    end = std::string(1, '\0');
  } else {
    ++end.back();
  }
  return {std::max(prefix, std::string(1, '\0')), end};
}

}  // namespace raftkv::server
