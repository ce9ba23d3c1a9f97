// What a REST request asks for: the path and query of its URL.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::server {

// Decoded by us, because the HTTP library's decoding replaces '+' and keeps malformed escapes.
struct Target {
  std::string path;
  std::map<std::string, std::string> query;  // of a repeated parameter the last one
};

// Decodes a request's target. Returns kInvalidArgument if its percent-encoding is malformed.
StatusOr<Target> ParseTarget(std::string_view raw);

// --- Query parameters. kInvalidArgument says which one is wrong. ---
Status RefuseUnknownParameters(const Target& target, std::initializer_list<std::string_view> known);
// Returns "" if the parameter is absent.
std::string TextParameter(const Target& target, const std::string& name);
// Returns a number from 0 up, or `fallback` if the parameter is absent.
StatusOr<int64_t> NumberParameter(const Target& target, const std::string& name, int64_t fallback);
// Returns false if the parameter is absent.
StatusOr<bool> BoolParameter(const Target& target, const std::string& name);

// A whole number from 0 up; nothing for any other text, or for more than an int64_t holds.
std::optional<int64_t> ReadNumber(std::string_view text);

// From `begin` to before `end`, as etcd's requests name keys: the end "\0" stands for none.
struct KeyRange {
  std::string begin;
  std::string end;
};
KeyRange KeysWithPrefix(const std::string& prefix);

}  // namespace raftkv::server
