// Finds the fields in which two trees differ.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "decode/tree.h"

namespace raftkv::decode {

inline constexpr size_t kDifferencesMax = 1000;

struct Difference {
  std::string path;  // such as spec.containers[name=web].image; "." is the whole value
  std::optional<Tree> before;
  std::optional<Tree> after;
};

struct Differences {
  std::vector<Difference> fields;
  std::string note;  // why there are none, or what is left out

  // Returns a line for each field, which begins with +, - or ~.
  std::string Text() const;
  Tree Json() const;
};

Differences CompareTrees(const Tree& before, const Tree& after);

}  // namespace raftkv::decode
