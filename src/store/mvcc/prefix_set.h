// Finds the prefixes that a key starts with, and adds up how writes change the keys under each.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raftkv::store {

// Holds a number of live keys and the size of these keys and their values, or a change of both.
struct KeysAndBytes {
  int64_t keys = 0;
  int64_t bytes = 0;

  static KeysAndBytes OfKey(std::string_view key, size_t value_bytes) {
    return {1, static_cast<int64_t>(key.size() + value_bytes)};
  }
  KeysAndBytes operator+(KeysAndBytes other) const {
    return {keys + other.keys, bytes + other.bytes};
  }
  KeysAndBytes operator-() const { return {-keys, -bytes}; }
  KeysAndBytes operator-(KeysAndBytes other) const { return *this + -other; }
  KeysAndBytes& operator+=(KeysAndBytes other) { return *this = *this + other; }
  bool operator==(const KeysAndBytes&) const = default;
};

// Immutable. Prefixes may contain each other, and may be empty.
class PrefixSet {
 public:
  // `prefixes` must be ascending.
  explicit PrefixSet(std::vector<std::string> prefixes) : prefixes_(std::move(prefixes)) {
    for (size_t i = 0; i < prefixes_.size(); ++i) parents_.push_back(Longest(prefixes_[i], i));
  }

  const std::vector<std::string>& prefixes() const { return prefixes_; }
  size_t size() const { return prefixes_.size(); }

  // Calls `visit` with the position of each prefix of `key`, the longest first.
  template <typename Visit>
  void ForEachOf(std::string_view key, const Visit& visit) const {
    const auto after = std::upper_bound(prefixes_.begin(), prefixes_.end(), key);
    const auto end = static_cast<size_t>(after - prefixes_.begin());
    for (size_t i = Longest(key, end); i != kNone; i = parents_[i]) visit(i);
  }

 private:
  static constexpr size_t kNone = SIZE_MAX;

  // `end` follows the last prefix that sorts at or before `key`. That one starts with every prefix of
  // `key`, so only it and its own prefixes need a look.
  size_t Longest(std::string_view key, size_t end) const {
    size_t i = end == 0 ? kNone : end - 1;
    while (i != kNone && !key.starts_with(prefixes_[i])) i = parents_[i];
    return i;
  }

  std::vector<std::string> prefixes_;
  std::vector<size_t> parents_;  // for each, its longest prefix in the set
};

// Takes the same memory however many keys change.
class PrefixChanges {
 public:
  explicit PrefixChanges(std::shared_ptr<const PrefixSet> set)
      : set_(std::move(set)), changes_(set_->size()) {}

  void Add(std::string_view key, KeysAndBytes change) {
    set_->ForEachOf(key, [&](size_t i) { changes_[i] += change; });
  }

  // Returns a collector for the same prefixes, without any change.
  PrefixChanges Blank() const { return PrefixChanges(set_); }
  // `prefix` must be in the set.
  KeysAndBytes Of(std::string_view prefix) const {
    const std::vector<std::string>& all = set_->prefixes();
    return changes_.at(static_cast<size_t>(std::ranges::lower_bound(all, prefix) - all.begin()));
  }
  const PrefixSet& set() const { return *set_; }
  // Returns the sums, in the order of the prefixes.
  const std::vector<KeysAndBytes>& sums() const { return changes_; }

 private:
  std::shared_ptr<const PrefixSet> set_;
  std::vector<KeysAndBytes> changes_;
};

}  // namespace raftkv::store
