// Remembers how large each version is in etcd's format, so that an export need not look each one up
// twice.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "store/records/mvcc.h"

namespace raftkv::etcd {

class VersionSizes {
 public:
  struct Entry {
    int64_t main = 0;
    uint32_t sub = 0;
    uint32_t bytes : 31 = 0;
    bool is_apart : 1 = false;  // its value is kept apart from its key

    store::Revision revision() const { return {main, sub}; }
  };

  // Ignores further versions once it takes 128 MiB.
  void Add(const Entry& entry) {
    constexpr size_t kEntriesMax = (128 << 20) / sizeof(Entry);
    if (entries_.size() < kEntriesMax) entries_.push_back(entry);
  }
  // Call this after the last Add.
  void Sort() { std::ranges::sort(entries_, {}, &Entry::revision); }

  // Returns null if the version is not known.
  const Entry* Find(store::Revision revision) const {
    const auto found = std::ranges::lower_bound(entries_, revision, {}, &Entry::revision);
    return found != entries_.end() && found->revision() == revision ? &*found : nullptr;
  }

 private:
  std::deque<Entry> entries_;
};

}  // namespace raftkv::etcd
