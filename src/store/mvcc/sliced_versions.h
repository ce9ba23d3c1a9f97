// Reads the versions that the current batch has moved from its overlay to slices. The rest of the
// command must see them, although RocksDB does not have them yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/records/key_version.h"
#include "store/slices/sliced_batch.h"

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch.
class SlicedVersions {
 public:
  // Reads each key's newest version at or below `at`. An empty `end` means that there is none.
  class Reader {
   public:
    Reader(const SlicedVersions& versions, std::string_view begin, std::string_view end,
           int64_t at);
    // Returns a version or tombstone that is valid until the next call, or null at the end.
    const KeyVersion* Next();

   private:
    RunReader records_;
    const std::string_view end_;
    const int64_t at_;
    std::optional<std::string> returned_key_;
    std::string key_;
    KeyVersion version_;
  };

  explicit SlicedVersions(const SlicedBatch* slices) : slices_(slices) {}

  // Call this for each key that goes into a slice.
  void Note(std::string_view key);

  // Returns the key's newest version or tombstone at or below `at`. It points to `key` and `value`.
  std::optional<KeyVersion> Find(std::string_view key, int64_t at, std::string* value) const;
  // Loads a value that is kept apart into `value`. Returns false if the version is in no slice.
  bool LoadValue(KeyVersion* version, std::string* value) const;

 private:
  static constexpr size_t kFilterBits = 1 << 23;

  static size_t BitOf(std::string_view key);
  bool MayHave(std::string_view key) const { return !filter_.empty() && filter_[BitOf(key)]; }

  const SlicedBatch* const slices_;
  // Each put looks for its key first. This spares most of them a read of every run.
  std::vector<bool> filter_;
};

}  // namespace raftkv::store
