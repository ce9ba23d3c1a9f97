// A set of keys, for those that a user may read or write.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace raftkv::store {

// A set of keys, held as ranges that neither overlap nor touch. Ranges are given as in a
// RangeRequest: an empty `range_end` means the one key, a single zero byte all keys from `key` on.
class KeySet {
 public:
  void Add(std::string_view key, std::string_view range_end);

  // Returns whether all keys of the range are in the set. A range whose end is not above its key
  // counts as that one key.
  bool Covers(std::string_view key, std::string_view range_end) const;

  // Returns where the range that contains `key` ends: all keys from `key` up to there are in the
  // set. nullopt if `key` is not in the set.
  struct End {
    std::string_view key;  // the first key after the range
    bool is_last = false;  // there is none: all keys from `key` on are in the set
  };
  std::optional<End> EndOfPartWith(std::string_view key) const;

  bool operator==(const KeySet&) const = default;

 private:
  // The first key of each range, and its end, which is exclusive; nullopt if it has none.
  std::map<std::string, std::optional<std::string>, std::less<>> ranges_;
};

}  // namespace raftkv::store
