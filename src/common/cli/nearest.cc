#include "common/cli/nearest.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <cstdint>

namespace raftkv::cli {
namespace {

// Returns how many letters have to be added, removed, replaced or swapped with their neighbour to
// turn `from` into `to`.
size_t EditDistance(std::string_view from, std::string_view to) {
  std::vector<std::vector<size_t>> edits(from.size() + 1, std::vector<size_t>(to.size() + 1));
  for (size_t i = 0; i <= from.size(); ++i) {
    for (size_t j = 0; j <= to.size(); ++j) {
      size_t& best = edits[i][j];
      if (i == 0 || j == 0) {
        best = i + j;
        continue;
      }
      const size_t replaced = edits[i - 1][j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1);
      best = std::min({replaced, edits[i - 1][j] + 1, edits[i][j - 1] + 1});
      if (i > 1 && j > 1 && from[i - 1] == to[j - 2] && from[i - 2] == to[j - 1]) {
        best = std::min(best, edits[i - 2][j - 2] + 1);
      }
    }
  }
  return edits.back().back();
}

std::string Folded(std::string_view name) {
  constexpr size_t kComparedMax = 100;
  std::string folded = absl::AsciiStrToLower(std::string(name.substr(0, kComparedMax)));
  std::ranges::replace(folded, '_', '-');
  return folded;
}

}  // namespace

NearestName FindNearest(std::string_view name, const std::vector<std::string>& names) {
  const std::string folded = Folded(name);
  std::string nearest;
  size_t least = SIZE_MAX;
  for (const std::string& other : names) {
    const bool is_part = other.contains(folded);
    const size_t edits_min =
        std::max(folded.size(), other.size()) - std::min(folded.size(), other.size());
    if (!is_part && edits_min >= least) continue;
    const size_t edits = is_part ? edits_min : EditDistance(folded, other);
    // Somebody who writes only a part of a name means that name, and not a short one.
    const size_t distance = is_part && edits > 2 ? 3 + edits / 8 : edits;
    if (distance >= least) continue;
    least = distance;
    nearest = other;
  }
  return {nearest, least <= 2};
}

std::optional<std::string> Suggest(std::string_view name, const std::vector<std::string>& names) {
  constexpr size_t kPartMin = 3;
  const std::string folded = Folded(name);
  const auto distance = [&folded](const std::string& other) { return EditDistance(folded, other); };
  std::vector<std::string> likely;
  for (const std::string& other : names) {
    // Two edits turn any short word into another.
    const bool is_misspelt = distance(other) <= std::max(folded.size(), other.size()) / 3;
    const bool is_part = std::min(folded.size(), other.size()) >= kPartMin &&
                         (other.contains(folded) || folded.starts_with(other));
    if (is_misspelt || is_part) likely.push_back(other);
  }
  if (likely.empty()) return std::nullopt;
  return std::ranges::min(likely, {}, distance);
}

}  // namespace raftkv::cli
