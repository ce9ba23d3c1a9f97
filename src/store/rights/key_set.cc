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

void KeySet::Share(std::shared_ptr<const KeySet> other) { shared_.push_back(std::move(other)); }

std::optional<KeySet::End> KeySet::EndOfPartWith(std::string_view key) const {
  if (const auto next = ranges_.upper_bound(key); next != ranges_.begin()) {
    const std::optional<std::string>& end = std::prev(next)->second;
    if (!end) return End{{}, /*is_last=*/true};
    if (key < *end) return End{*end};
  }
  for (const auto& other : shared_) {
    if (const std::optional<End> end = other->EndOfPartWith(key)) return end;
  }
  return std::nullopt;
}

// The ranges of shared sets may touch, so that only several together cover the keys.
bool KeySet::Covers(std::string_view key, std::string_view range_end) const {
  const bool has_end = range_end != std::string_view("\0", 1);
  for (std::optional<End> end = EndOfPartWith(key); end; end = EndOfPartWith(end->key)) {
    if (end->is_last || (has_end && range_end <= end->key)) return true;
  }
  return false;
}

bool KeySet::operator==(const KeySet& other) const {
  const auto is_same = [](const auto& a, const auto& b) { return *a == *b; };
  return ranges_ == other.ranges_ && std::ranges::equal(shared_, other.shared_, is_same);
}

size_t KeySet::MemoryBytes() const {
  constexpr size_t kRangeBytes = 128;
  size_t bytes = 0;
  for (const auto& [key, end] : ranges_)
    bytes += kRangeBytes + key.size() + (end ? end->size() : 0);
  return bytes;
}

}  // namespace raftkv::store
