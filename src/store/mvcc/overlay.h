// Holds the versions written by the batch that is being applied. RocksDB does not show them yet,
// but later entries of the batch, and later operations of a transaction, must see them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory_resource>
#include <string>
#include <string_view>
#include <vector>

#include "store/records/key_version.h"

namespace raftkv::store {

// What a version takes in memory until its batch is written, besides its value: kVersionBytes, and
// kVersionKeys times its key. This covers a node of the map, two records in RocksDB's batch and two
// in its memtable, and the key is in each. Measured with a million deletes: 350 bytes with keys of
// 10 bytes, 550 with 100, 4,800 with 1,000.
inline constexpr size_t kVersionBytes = 350;
inline constexpr size_t kVersionKeys = 5;
inline size_t VersionBytes(std::string_view key) {
  return kVersionBytes + kVersionKeys * key.size();
}

// The apply thread owns this object.
class Overlay {
 public:
  // Holds all versions of one key in this batch; most keys have one.
  struct Versions {
    KeyVersion newest;
    std::vector<KeyVersion> older;  // oldest first

    // Returns the newest version at or below revision `at`, or null if there is none. The version
    // may be a tombstone.
    const KeyVersion* At(int64_t at) const;
  };
  using Map = std::pmr::map<std::string_view, Versions>;

  Overlay() : versions_(&memory_) {}

  // Adds `version`, which must be newer than the versions of its key added before. Its key and
  // value must live until Clear.
  void Add(const KeyVersion& version);

  // Returns a copy of `bytes` that lives until Clear.
  std::string_view Keep(std::string_view bytes);
  void Clear();

  const Versions* Find(std::string_view key) const;
  const Map& versions() const { return versions_; }
  // Returns about how much memory the versions take, here and once they are written: see
  // kVersionBytes.
  size_t bytes() const { return bytes_; }

 private:
  std::pmr::monotonic_buffer_resource
      memory_;  // for the map's nodes and for Keep, all freed together
  Map versions_;
  size_t bytes_ = 0;
};

}  // namespace raftkv::store
