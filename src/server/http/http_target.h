// Parses the path and query of a REST request's URL.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::server {

// Holds the decoded path and query. A '+' is a space in the query, as clients' libraries write it, and
// a plus in the path. The HTTP library's decoding is not used, because it keeps malformed escapes.
struct Target {
  std::string path;
  std::map<std::string, std::string> query;  // a repeated parameter keeps its last value
  std::string ambiguous;  // the name of a parameter that is repeated with another value, or ""
};

// Decodes a request's target. Returns kInvalidArgument if its percent-encoding is malformed.
StatusOr<Target> ParseTarget(std::string_view raw);

// --- Query parameters. kInvalidArgument says which one is wrong. ---
// Refuses parameters that would be ignored: unknown ones, and one that has several values.
Status RefuseUnknownParameters(const Target& target, std::initializer_list<std::string_view> known);
// Returns the parameter's text, or "" if the parameter is absent.
std::string TextParameter(const Target& target, const std::string& name);
// Returns a number from 0 up, or `fallback` if the parameter is absent.
StatusOr<int64_t> NumberParameter(const Target& target, const std::string& name, int64_t fallback);
// Returns the parameter's value, or false if the parameter is absent.
StatusOr<bool> BoolParameter(const Target& target, const std::string& name);
// Returns whether the parameter `consistency` asks for a serializable read.
StatusOr<bool> SerializableParameter(const Target& target);

// Parses a whole number from 0 up. Returns nullopt for any other text, or if the number does not
// fit into an int64_t.
std::optional<int64_t> ReadNumber(std::string_view text);

// Names the keys from `begin` up to, but not including, `end`. As in etcd's requests, the end "\0"
// means that there is no upper limit.
struct KeyRange {
  std::string begin;
  std::string end;
};
KeyRange KeysWithPrefix(const std::string& prefix);

}  // namespace raftkv::server
