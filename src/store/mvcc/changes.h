// Holds the changes of consecutive revisions, in the form in which watches get them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/mvcc/overlay.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

struct Change {
  KeyVersion version;  // what was written; a tombstone for a delete
  Revision previous;   // the version that was replaced; none if the key did not exist
  // The version that `previous` names, if it was asked for and compaction has not removed it.
  std::optional<KeyVersion> replaced = std::nullopt;
};

// Holds the lowest and the highest of some keys, of which there is at least one.
struct KeyBounds {
  std::string lowest;
  std::string highest;
};

// Holds the changes of revisions `first` to `last` (none if `last` is lower). It is immutable once
// it is shared.
class Changes {
 public:
  // Starts with no changes. `bytes` is how much memory the keys and values are expected to take.
  Changes(int64_t first_revision, int64_t last_revision, size_t bytes)
      : first(first_revision), last(last_revision), memory_(bytes + 1) {}

  // Copies a version, so that it lives as long as this object.
  KeyVersion Keep(const KeyVersion& version) {
    KeyVersion kept = version;
    kept.key = Keep(version.key);
    kept.value = Keep(version.value);
    return kept;
  }
  // Returns about how much memory this object takes.
  size_t bytes() const { return sizeof(*this) + list.size() * sizeof(Change) + kept_; }

  int64_t first;
  int64_t last;
  // If not 0, a read has ended within revision `last` + 1. `list` then also has that revision's
  // changes before this one (HistoryRequest::may_split_revision).
  uint32_t next_sub = 0;
  // False if only the revisions are known, and the changes must be read from the store.
  bool complete = true;
  // May say for incomplete changes that no key outside these bounds has changed.
  std::optional<KeyBounds> bounds;
  // Whether Change::replaced is set wherever it was asked for and still exists.
  bool has_replaced = false;
  std::vector<Change> list;  // in the order in which they were made

 private:
  std::string_view Keep(std::string_view bytes) {
    if (bytes.empty()) return {};
    kept_ += bytes.size();
    char* copy = static_cast<char*>(memory_.allocate(bytes.size(), 1));
    std::memcpy(copy, bytes.data(), bytes.size());
    return {copy, bytes.size()};
  }

  std::pmr::monotonic_buffer_resource memory_;
  size_t kept_ = 0;
};

// Follows the changes of a store.
class ChangeObserver {
 public:
  virtual ~ChangeObserver() = default;
  // Returns whether to report changes now. An observer must begin to return true before it reads
  // the store's revision, so that it can read from the store whatever was not reported. Called on
  // the apply thread.
  virtual bool WantsChanges() const = 0;
  // Reports new revisions, in order, when they can be read and before any client is answered.
  // Changes::complete is false if the revisions came with a snapshot, or were begun before
  // WantsChanges returned true. Called on the apply thread; must not block.
  virtual void OnChanges(std::shared_ptr<const Changes> changes) = 0;
};

}  // namespace raftkv::store
