#include "tools/ctl/undo/key_selection.h"

#include <algorithm>
#include <map>
#include <utility>

#include "tools/ctl/requests.h"

namespace raftkv::tools::ctl {
namespace {

// Removes the text before the next wildcard from `pattern`, and returns it without its escapes.
std::string TakeLiteral(std::string_view* pattern) {
  std::string literal;
  for (; !pattern->empty() && pattern->front() != '*'; pattern->remove_prefix(1)) {
    if (pattern->front() == '\\' && pattern->size() > 1) pattern->remove_prefix(1);
    literal += pattern->front();
  }
  return literal;
}

// fnmatch has no **, and stops at a zero byte.
bool MatchesPattern(std::string_view pattern, std::string_view key) {
  // Says for each length whether the pattern so far matches that much of the key.
  std::vector<bool> matches(key.size() + 1);
  matches[0] = true;
  while (true) {
    const std::string literal = TakeLiteral(&pattern);
    std::vector<bool> next(matches.size());
    for (size_t i = 0; i <= key.size(); ++i) {
      if (matches[i] && key.substr(i).starts_with(literal)) next[i + literal.size()] = true;
    }
    matches = std::move(next);
    if (pattern.empty()) return matches.back();
    const bool takes_slashes = pattern.starts_with("**");
    pattern.remove_prefix(takes_slashes ? 2 : 1);
    for (size_t i = 0; i < key.size(); ++i) {
      if (matches[i] && (takes_slashes || key[i] != '/')) matches[i + 1] = true;
    }
  }
}

}  // namespace

bool KeySelection::Contains(std::string_view key) const {
  const auto names = [&](const auto& each) {
    return are_prefixes ? key.starts_with(each) : key == each;
  };
  return std::ranges::any_of(keys, names) ||
         std::ranges::any_of(patterns, [&](const auto& each) { return MatchesPattern(each, key); });
}

std::vector<etcdserverpb::RangeRequest> KeySelection::Ranges() const {
  std::map<std::string, bool> starts;  // with whether each is a prefix
  for (const std::string& key : keys) starts[key] = are_prefixes;
  for (std::string_view pattern : patterns) {
    const std::string literal = TakeLiteral(&pattern);
    starts[literal] |= !pattern.empty();
  }
  const std::string zero(1, '\0');
  std::vector<etcdserverpb::RangeRequest> ranges;
  const std::string* covered = nullptr;
  for (const auto& [start, is_prefix] : starts) {
    if (covered != nullptr && start.starts_with(*covered)) continue;
    ranges.emplace_back().set_key(start.empty() ? zero : start);
    if (!is_prefix) continue;
    ranges.back().set_range_end(start.empty() ? zero : PrefixEnd(start));
    covered = &start;
  }
  return ranges;
}

}  // namespace raftkv::tools::ctl
