// Collects the values of flags from the command line, a config file and the environment, before
// anything is known of their meaning.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace raftkv::server {

struct KnownFlag {
  enum class Kind { kSwitch, kText, kNumber };

  std::string name;  // the first of its names, without dashes
  Kind kind = Kind::kText;
  bool is_command_line_only = false;
  bool is_repeatable = false;  // its values on the command line add up to a list
};

// Holds all flags, by each of their names without dashes.
using KnownFlags = std::map<std::string, KnownFlag, std::less<>>;

struct Setting {
  std::string name;  // as in KnownFlag
  std::string value;
  std::string key = {};  // as it is written in a config file
  int line = 0;          // there; 0: it is from elsewhere
};

// Holds what one source has set, in its order.
struct Settings {
  // Returns the setting that counts for a flag, which is the last one, or null.
  const Setting* Find(std::string_view name) const;

  std::vector<Setting> all;
  std::vector<std::string> warnings;  // for the log
};

// Reads arguments as Go's flags do: with one dash or two, and with the value behind "=" or as the
// next argument. Returns kInvalidArgument for an unknown flag or a missing value.
StatusOr<Settings> ReadCommandLine(const std::vector<std::string>& arguments,
                                   const KnownFlags& flags);

// Returns the flags' names that may be keys of a config file.
std::vector<std::string> KeyNames(const KnownFlags& flags);

}  // namespace raftkv::server
