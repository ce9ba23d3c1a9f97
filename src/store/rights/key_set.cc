#include "store/rights/key_set.h"

#include <algorithm>
#include <utility>

namespace raftkv::store {
namespace {

// Returns the first key behind the range, or nullopt if there is none.
std::optional<std::string> EndOf(std::string_view key, std::string_view range_end) {
  if (range_end == std::string_view("\0", 1)) return std::nullopt;
  if (range_end > key) return std::string(range_end);
  return std::string(key) + '\0';
}

// Whether a range that ends at `end` reaches `other`.
bool Reaches(const std::optional<std::string>& end, const std::optional<std::string>& other) {
  return !end || (other && *other <= *end);
}

}  // namespace

void KeySet::Add(std::string_view key, std::string_view range_end) {
  std::string begin(key);
  std::optional<std::string> end = EndOf(key, range_end);
  // Takes in all ranges that it overlaps or touches.
  auto next = ranges_.upper_bound(begin);
  if (next != ranges_.begin() && Reaches(std::prev(next)->second, begin)) --next;
  while (next != ranges_.end() && Reaches(end, next->first)) {
    begin = std::min(begin, next->first);
    if (!Reaches(end, next->second)) end = next->second;
    next = ranges_.erase(next);
  }
  ranges_.emplace(std::move(begin), std::move(end));
}

std::optional<KeySet::End> KeySet::EndOfPartWith(std::string_view key) const {
  const auto next = ranges_.upper_bound(key);
  if (next == ranges_.begin()) return std::nullopt;
  const std::optional<std::string>& end = std::prev(next)->second;
  if (!end) return End{{}, /*is_last=*/true};
  if (key >= *end) return std::nullopt;
  return End{*end};
}

bool KeySet::Covers(std::string_view key, std::string_view range_end) const {
  const std::optional<End> end = EndOfPartWith(key);
  if (!end) return false;
  if (end->is_last || range_end <= key) {
    return end->is_last || range_end != std::string_view("\0", 1);
  }
  return range_end <= end->key;
}

size_t KeySet::MemoryBytes() const {
  constexpr size_t kRangeBytes = 128;
  size_t bytes = 0;
  for (const auto& [key, end] : ranges_)
    bytes += kRangeBytes + key.size() + (end ? end->size() : 0);
  return bytes;
}

}  // namespace raftkv::store
