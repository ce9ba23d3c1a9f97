#pragma once

#include <string>

namespace raftkv {

// Returns the end of the range of keys that start with `prefix`, or "\0" if it has no end.
inline std::string PrefixEnd(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (prefix.empty()) return std::string(1, '\0');
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

}  // namespace raftkv
