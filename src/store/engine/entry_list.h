// Keeps the entries of a memtable in order.
//
// RocksDB's skip list compares a new key with about thirty others, and most of these miss the
// processor's cache. Here the entries form one linked list, and a B-tree finds a place in it. The tree's
// nodes hold eight bytes of each key, so a search seldom reads an entry.
//
// Only the list decides what a reader sees. The tree merely suggests where to begin, and the reader
// checks that suggestion. So readers need no lock, although the writer changes nodes in place.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

namespace raftkv::store {

// One thread at a time may call NewEntry and Insert. Any number may read meanwhile.
class EntryList {
 public:
  // Keys are in the order of their bytes, and equal ones have the highest sequence number first.
  struct Key {
    std::string_view bytes;
    uint64_t sequence = 0;

    // Takes RocksDB's "internal key", whose last 8 bytes hold a type and the sequence number.
    static Key Of(std::string_view internal_key);
    bool operator<(const Key& other) const;
  };

  class Entry {
   public:
    // The contents begin with the length of the internal key, as a varint, and that key.
    char* contents() { return reinterpret_cast<char*>(this) + kHeadBytes; }
    const char* contents() const { return reinterpret_cast<const char*>(this) + kHeadBytes; }
    Key key() const { return KeyOf(contents()); }
    Entry* next() const { return next_.load(std::memory_order_acquire); }

   private:
    friend class EntryList;
    static constexpr size_t kHeadBytes = sizeof(void*) + 1;

    std::atomic<Entry*> next_{nullptr};
    uint8_t distance_ = 0;  // at most this many steps behind an entry that is in the tree
  };

  // Returns memory that is aligned for a pointer, and lives as long as the list.
  using Allocate = std::function<void*(size_t bytes)>;

  explicit EntryList(Allocate allocate);

  static Key KeyOf(const char* contents);

  // Returns an entry with room for `bytes` of contents. Fill them, and then insert it.
  Entry* NewEntry(size_t bytes);
  // Returns false, and inserts nothing, if the list has this key with this sequence number.
  bool Insert(Entry* entry);

  // Each of these entries is null if there is none.
  struct Neighbours {
    const Entry* before = nullptr;
    const Entry* at_or_after = nullptr;
  };
  Neighbours Find(const Key& key) const;
  const Entry* First() const { return start_->next(); }
  const Entry* Last() const;

 private:
  struct Node;

  Node* NewNode(int height, Entry* first, void* child);
  bool Append(Entry* before, Entry* entry, const Key& key);
  void Split(Node* parent, size_t position);

  const Allocate allocate_;
  Entry* const start_;  // stands before all others
  std::atomic<Node*> root_;
  // The last entry inserted, by the first byte of its key. Many kinds of keys come in ascending order.
  std::array<Entry*, 32> newest_{};
};

}  // namespace raftkv::store
