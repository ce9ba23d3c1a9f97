// Holds a set of keys, such as the keys that a user may read or write.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace raftkv::store {

// Stores the keys as ranges that neither overlap nor touch. Ranges are given as in a RangeRequest:
// an empty `range_end` means the one key, and a single zero byte means all keys from `key` on.
class KeySet {
 public:
  void Add(std::string_view key, std::string_view range_end);
  // Adds the keys of `other` without copying them. Each such set makes all searches slower.
  void Share(std::shared_ptr<const KeySet> other);

  // Returns whether all keys of the range are in the set. A range whose end is not above its key
  // counts as that one key.
  bool Covers(std::string_view key, std::string_view range_end) const;

  // Says where a range of the set ends.
  struct End {
    std::string_view key;  // the first key after the range
    bool is_last = false;  // the range has no end, so no key comes after it
  };
  // Returns where a range that contains `key` ends: all keys from `key` up to there are in the
  // set. Returns nullopt if `key` is not in the set.
  std::optional<End> EndOfPartWith(std::string_view key) const;

  // Returns about how much memory the set takes, without those that it shares.
  size_t MemoryBytes() const;

  bool operator==(const KeySet& other) const;

 private:
  // The first key of each range, and its end, which is exclusive; nullopt if it has none.
  std::map<std::string, std::optional<std::string>, std::less<>> ranges_;
  std::vector<std::shared_ptr<const KeySet>> shared_;
};

}  // namespace raftkv::store
