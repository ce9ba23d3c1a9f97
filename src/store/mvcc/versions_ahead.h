// Reads ahead for a watch that goes through the history.
//
// The history is read by revision, but versions are stored by key. So each change costs a search.
// The versions of a key that changes often lie side by side, and one search can bring many of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <rocksdb/iterator.h>

#include "store/records/key_version.h"

namespace raftkv::store {

// A version never changes, so this can be kept from one read to the next. But it may have versions that
// a compaction has removed since. Not thread-safe.
class VersionsAhead {
 public:
  explicit VersionsAhead(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Call it before a read of the revisions `from` to `to`.
  void Begin(int64_t from, int64_t to);
  // Returns null if the version was not read ahead. It is valid until the next Begin or Read.
  const KeyVersion* Find(std::string_view key, Revision revision);
  // Returns whether the key of `version`, which has replaced `previous`, is likely to change often enough.
  bool IsWorthReading(const KeyVersion& version, Revision previous) const;
  // Keeps `version` and the next ones. Errors are left for the read that needs the version.
  void Read(rocksdb::Iterator* it, const KeyVersion& version, Revision previous);

 private:
  struct Run {
    std::vector<KeyVersion> versions;  // newest first
    std::string values;
    // The revisions that were to be read.
    int64_t first = 0;
    int64_t last = 0;
    size_t found = 0;  // the position of the last one asked for, which is next to the next one
    size_t bytes = 0;
  };
  struct KeyHash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  const size_t bytes_max_;
  size_t bytes_ = 0;
  int64_t to_ = 0;
  std::unordered_map<std::string, Run, KeyHash, std::equal_to<>> runs_;
};

}  // namespace raftkv::store
