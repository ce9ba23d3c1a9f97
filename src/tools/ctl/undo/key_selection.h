// Selects keys by any number of names, prefixes and patterns.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "rpc.pb.h"

namespace raftkv::tools::ctl {

inline constexpr char kPatternHelp[] =
    "Select the keys whose whole name matches this pattern: * matches any text without a slash, ** "
    "matches any text, and a backslash escapes. May be repeated";

struct KeySelection {
  std::vector<std::string> keys;
  bool are_prefixes = false;
  std::vector<std::string> patterns;

  bool empty() const { return keys.empty() && patterns.empty(); }
  bool Contains(std::string_view key) const;
  // Returns ascending ranges that don't overlap, and hold at least the selected keys.
  std::vector<etcdserverpb::RangeRequest> Ranges() const;
};

}  // namespace raftkv::tools::ctl
