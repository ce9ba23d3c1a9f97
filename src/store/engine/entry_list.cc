#include "store/engine/entry_list.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "common/coding.h"

namespace raftkv::store {
namespace {

constexpr size_t kSequenceBytes = 8;
// So many entries in a row may be left out of the tree.
constexpr int kUnindexedMax = 7;

// Returns eight bytes from `offset` on as a number that sorts like them. Zeros stand for missing bytes.
uint64_t ExcerptOf(std::string_view key, size_t offset) {
  uint64_t bytes = 0;
  if (offset + sizeof(bytes) <= key.size()) {
    std::memcpy(&bytes, key.data() + offset, sizeof(bytes));
    return InByteOrder<std::endian::big>(bytes);
  }
  for (size_t i = offset; i < key.size(); ++i)
    bytes |= uint64_t{static_cast<uint8_t>(key[i])} << (56 - 8 * (i - offset));
  return bytes;
}

}  // namespace

EntryList::Key EntryList::Key::Of(std::string_view internal_key) {
  const size_t size = internal_key.size() - kSequenceBytes;
  uint64_t packed = 0;
  std::memcpy(&packed, internal_key.data() + size, sizeof(packed));
  return {{internal_key.data(), size}, InByteOrder<std::endian::little>(packed) >> 8};
}

bool EntryList::Key::operator<(const Key& other) const {
  const int order = bytes.compare(other.bytes);
  return order != 0 ? order < 0 : sequence > other.sequence;
}

EntryList::Key EntryList::KeyOf(const char* contents) {
  size_t size = 0;
  for (int shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*contents++);
    size |= size_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return Key::Of({contents, size});
  }
}

// Covers the keys from `first` to `end`. At any moment its children are valid and in order, though
// one may stand twice. The excerpts can be wrong while the writer is at work.
struct EntryList::Node {
  static constexpr size_t kChildrenMax = 32;

  struct Place {
    size_t position;
    void* child;
  };

  size_t size() const { return count.load(std::memory_order_acquire); }
  void* ChildAt(size_t position) const {
    return children[position].load(std::memory_order_acquire);
  }
  uint64_t ExcerptAt(size_t position) const {
    return excerpts[position].load(std::memory_order_relaxed);
  }
  uint64_t ExcerptFor(const Key& key) const {
    return ExcerptOf(key.bytes, shared_bytes.load(std::memory_order_relaxed));
  }
  Entry* EntryOf(void* child) const {
    return height == 0 ? static_cast<Entry*>(child) : static_cast<Node*>(child)->first;
  }
  void Set(size_t position, uint64_t excerpt, void* child) {
    excerpts[position].store(excerpt, std::memory_order_relaxed);
    children[position].store(child, std::memory_order_release);
  }

  // Returns the last child that begins before `key`, as the node itself must.
  Place Search(const Key& key, bool uses_excerpts) const {
    for (size_t i = 0; i < kChildrenMax; i += 8) {
      __builtin_prefetch(&excerpts[i]);
      __builtin_prefetch(&children[i]);
    }
    size_t low = 1;
    size_t high = size();
    if (uses_excerpts) {
      const uint64_t wanted = ExcerptFor(key);
      const size_t all = high;
      while (low < all && ExcerptAt(low) < wanted) ++low;
      for (high = low; high < all && ExcerptAt(high) == wanted;) ++high;
    }
    Place place{low - 1, ChildAt(low - 1)};
    // In a leaf, equal excerpts are mostly those of one key's versions, and a new one comes first.
    for (size_t i = height == 0 ? low : (low + high) / 2; low < high; i = (low + high) / 2) {
      void* const child = ChildAt(i);
      if (EntryOf(child)->key() < key) {
        place = {i, child};
        low = i + 1;
      } else {
        high = i;
      }
    }
    return place;
  }

  void InsertAfter(size_t position, const Key& key, void* child) {
    const size_t last = size() - 1;
    // The node grows first, so that readers never lose sight of its last child.
    Set(last + 1, ExcerptAt(last), ChildAt(last));
    count.store(last + 2, std::memory_order_release);
    for (size_t i = last; i > position + 1; --i) Set(i, ExcerptAt(i - 1), ChildAt(i - 1));
    Set(position + 1, ExcerptFor(key), child);
  }

  // The keys of a narrower range share more bytes, which the excerpts then leave out.
  void EndAt(const Entry* entry) {
    end = entry;
    if (end == nullptr) return;
    const std::string_view lowest = first->key().bytes;
    const auto shared =
        static_cast<size_t>(std::ranges::mismatch(lowest, end->key().bytes).in1 - lowest.begin());
    if (shared == shared_bytes.load(std::memory_order_relaxed)) return;
    shared_bytes.store(shared, std::memory_order_relaxed);
    for (size_t i = 1; i < size(); ++i) __builtin_prefetch(ChildAt(i));
    for (size_t i = 1; i < size(); ++i) Set(i, ExcerptFor(EntryOf(ChildAt(i))->key()), ChildAt(i));
  }

  const int height;  // 0: the children are entries; otherwise they are nodes
  Entry* const first;
  const Entry* end = nullptr;  // null: there is no bound. Only the writer uses it
  std::atomic<size_t> shared_bytes{0};
  std::atomic<size_t> count{1};
  std::array<std::atomic<uint64_t>, kChildrenMax> excerpts{};
  std::array<std::atomic<void*>, kChildrenMax> children{};
};

EntryList::EntryList(Allocate allocate)
    : allocate_(std::move(allocate)),
      start_(NewEntry(1 + kSequenceBytes)),
      root_(NewNode(/*height=*/0, start_, start_)) {
  start_->contents()[0] = kSequenceBytes;  // an empty key
  std::memset(start_->contents() + 1, 0xff, kSequenceBytes);
}

EntryList::Entry* EntryList::NewEntry(size_t bytes) {
  return new (allocate_(std::max(sizeof(Entry), Entry::kHeadBytes + bytes))) Entry;
}

EntryList::Node* EntryList::NewNode(int height, Entry* first, void* child) {
  Node* const node = new (allocate_(sizeof(Node))) Node{.height = height, .first = first};
  node->Set(/*position=*/0, /*excerpt=*/0, child);
  return node;
}

// Links `entry` right behind `before` without a search, if it belongs there and the tree can do without it.
bool EntryList::Append(Entry* before, Entry* entry, const Key& key) {
  if (before == nullptr || before->distance_ == kUnindexedMax || !(before->key() < key))
    return false;
  Entry* const after = before->next();
  if (after != nullptr && (after->distance_ != 0 || !(key < after->key()))) return false;
  entry->distance_ = before->distance_ + 1;
  entry->next_.store(after, std::memory_order_relaxed);
  before->next_.store(entry, std::memory_order_release);
  return true;
}

bool EntryList::Insert(Entry* entry) {
  const Key key = entry->key();
  Entry*& newest =
      newest_[key.bytes.empty() ? 0 : static_cast<uint8_t>(key.bytes.front()) % newest_.size()];
  if (Append(newest, entry, key)) {
    newest = entry;
    return true;
  }
  Node* node = root_.load(std::memory_order_relaxed);
  if (node->size() == Node::kChildrenMax) {
    node = NewNode(node->height + 1, start_, node);
    root_.store(node, std::memory_order_release);
  }
  // Full nodes are split on the way down, so a parent always has room.
  Node::Place place = node->Search(key, /*uses_excerpts=*/true);
  for (; node->height > 0; place = node->Search(key, /*uses_excerpts=*/true)) {
    auto* const child = static_cast<Node*>(place.child);
    if (child->size() == Node::kChildrenMax) {
      Split(node, place.position);
    } else {
      node = child;
    }
  }
  if (place.position + 1 < node->size()) __builtin_prefetch(node->ChildAt(place.position + 1));
  auto* before = static_cast<Entry*>(place.child);
  Entry* after = before->next();
  for (; after != nullptr && !(key < after->key()); after = after->next()) {
    if (!(after->key() < key)) return false;
    before = after;
  }
  entry->next_.store(after, std::memory_order_relaxed);
  before->next_.store(entry, std::memory_order_release);
  node->InsertAfter(place.position, key, entry);
  newest = entry;
  return true;
}

// The upper half can be reached through the parent before it leaves its old node.
void EntryList::Split(Node* parent, size_t position) {
  constexpr size_t kHalf = Node::kChildrenMax / 2;
  auto* const lower = static_cast<Node*>(parent->ChildAt(position));
  void* const middle = lower->ChildAt(kHalf);
  Node* const upper = NewNode(lower->height, lower->EntryOf(middle), middle);
  for (size_t i = 1; i < kHalf; ++i)
    upper->Set(i, lower->ExcerptAt(kHalf + i), lower->ChildAt(kHalf + i));
  upper->count = kHalf;
  upper->shared_bytes = lower->shared_bytes.load();
  upper->EndAt(lower->end);
  parent->InsertAfter(position, upper->first->key(), upper);
  lower->count = kHalf;
  lower->EndAt(upper->first);
}

// If the writer was in the way, the tree leads beyond the key or far before it. A search without the
// excerpts succeeds even if the writer is suspended in the middle of a change.
EntryList::Neighbours EntryList::Find(const Key& key) const {
  for (bool uses_excerpts = true;; uses_excerpts = false) {
    const Node* node = root_.load(std::memory_order_acquire);
    while (node->height > 0) node = static_cast<Node*>(node->Search(key, uses_excerpts).child);
    const Entry* before = static_cast<Entry*>(node->Search(key, uses_excerpts).child);
    if (before != start_ && !(before->key() < key)) continue;
    for (int steps = 0; steps < 4 * kUnindexedMax; ++steps) {
      const Entry* const after = before->next();
      if (after == nullptr || !(after->key() < key))
        return {before == start_ ? nullptr : before, after};
      before = after;
    }
  }
}

const EntryList::Entry* EntryList::Last() const {
  const Node* node = root_.load(std::memory_order_acquire);
  while (node->height > 0) node = static_cast<Node*>(node->ChildAt(node->size() - 1));
  const Entry* last = node->first;
  while (const Entry* const next = last->next()) last = next;
  return last == start_ ? nullptr : last;
}

}  // namespace raftkv::store
