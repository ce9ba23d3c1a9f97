// Finds the watches that want a key.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/rng.h"

namespace raftkv::server {

struct Watch;

// Describes what a watch watches: one key, a range of keys, or all keys from one on.
struct WatchedKeys {
  enum class Kind : uint8_t { kOne, kRange, kFrom };

  // Returns what etcd's pair of key and range_end stands for.
  static WatchedKeys Of(std::string key, std::string range_end);
  // Returns whether this is an empty range, which no key can be in.
  bool empty() const { return kind == Kind::kRange && key >= end; }
  bool Contains(std::string_view other) const {
    return kind == Kind::kOne ? other == key : other >= key && (kind == Kind::kFrom || other < end);
  }

  std::string key;
  std::string end;  // the end of a range; exclusive
  Kind kind = Kind::kOne;

  // Returns the `range_end` from which Of makes these keys.
  std::string_view range_end() const;

  auto operator<=>(const WatchedKeys&) const = default;
};

// Holds all watches of the same keys, in a list that runs through Watch::next_alike.
struct Watchers {
  Watch* first = nullptr;
  const std::string* key = nullptr;    // where the keys begin
  const WatchedKeys* range = nullptr;  // null: it is that one key
  bool want_replaced = false;          // one of them may want the replaced versions too
  uint64_t number = 0;                 // in the order in which the index first saw these keys
  mutable uint64_t matched_in = 0;     // only the hub's thread uses it, to list these keys once

  bool Contains(std::string_view other) const {
    return range != nullptr ? range->Contains(other) : other == *key;
  }
  WatchedKeys keys() const { return range != nullptr ? *range : WatchedKeys{*key, ""}; }
};

// Maps keys to watches. A watch is in one index at most. Match may run on several threads as long
// as nothing is changed.
//
// Single keys are in a hash table. Ranges are in a tree ordered by their start, balanced by random
// priorities (a treap), in which each node knows the highest end below it.
class WatchIndex {
 public:
  // Creates an empty index. Clients must not be able to guess `seed`, or they could unbalance the
  // tree.
  explicit WatchIndex(uint64_t seed);
  ~WatchIndex();
  WatchIndex(const WatchIndex&) = delete;
  WatchIndex& operator=(const WatchIndex&) = delete;

  void Add(WatchedKeys keys, Watch* watch);
  // Returns the keys that `watch` was added with.
  WatchedKeys Remove(Watch* watch);
  bool empty() const { return keys_.empty() && root_ == nullptr; }

  // Calls `visit` with each Watchers whose keys include `key`.
  template <typename Visit>
  void Match(std::string_view key, Visit&& visit) const {
    if (const auto it = keys_.find(key); it != keys_.end()) visit(it->second);
    MatchRanges(root_.get(), key, visit);
  }

 private:
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view key) const { return std::hash<std::string_view>()(key); }
  };
  struct Node;
  using Tree = std::unique_ptr<Node>;
  struct Node {
    WatchedKeys keys;
    Watchers watchers;
    uint32_t priority = 0;
    // The range with the highest end in this subtree; never null.
    const WatchedKeys* farthest = nullptr;
    Tree left;
    Tree right;

    void Update();
  };

  static bool EndsAfter(const WatchedKeys& keys, std::string_view key) {
    return keys.kind == WatchedKeys::Kind::kFrom || keys.end > key;
  }
  template <typename Visit>
  static void MatchRanges(const Node* node, std::string_view key, Visit& visit) {
    for (; node != nullptr && EndsAfter(*node->farthest, key); node = node->right.get()) {
      MatchRanges(node->left.get(), key, visit);
      if (node->keys.key > key) return;  // and so do all to the right
      if (EndsAfter(node->keys, key)) visit(node->watchers);
    }
  }
  static void RotateLeft(Tree* tree);
  static void RotateRight(Tree* tree);
  Watchers* Insert(Tree* tree, WatchedKeys* keys);
  // Removes the node of `keys`, which must be there.
  static void Erase(Tree* tree, const WatchedKeys& keys);

  std::unordered_map<std::string, Watchers, Hash, std::equal_to<>> keys_;
  Tree root_;
  uint64_t last_number_ = 0;
  Rng priorities_;
};

}  // namespace raftkv::server
