// Holds a copy of the live keys of a short range, on its way out of the index or into it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory_resource>
#include <string>
#include <string_view>
#include <vector>

#include "store/records/key_version.h"

namespace raftkv::store {

// In this folder, an empty end of a range means that there is none.
inline bool IsBelowEnd(std::string_view key, std::string_view end) {
  return end.empty() || key < end;
}

// Returns whether a scan of the disk would cost more than reading each live key by itself.
inline bool IsAged(size_t live_keys, uint64_t dead_records) { return dead_records > 2 * live_keys; }

class LivePiece {
 public:
  void Add(const KeyVersion& version) {
    KeyVersion& copy = versions.emplace_back(version);
    const size_t size = version.key.size() + version.value.size();
    char* const bytes = static_cast<char*>(memory_.allocate(size, 1));
    copy.key = {bytes, version.key.copy(bytes, size)};
    copy.value = {bytes + copy.key.size(), version.value.copy(bytes + copy.key.size(), size)};
    bytes_ += size;
  }
  bool is_full() const { return bytes_ >= kBytesMax; }

  // Makes this the empty piece that begins where it has ended.
  void MoveOn() {
    begin = end;
    Clear();
  }
  void Clear() {
    versions.clear();
    memory_.release();
    bytes_ = 0;
    dead_records = 0;
  }

  std::string begin;
  std::string end;
  std::vector<KeyVersion> versions;  // in key order
  uint64_t dead_records = 0;         // that lie between them on disk, roughly

 private:
  // Bounds the time under the index's lock, and the waste of a read that wants only a few keys.
  static constexpr size_t kBytesMax = 12 << 10;

  std::pmr::monotonic_buffer_resource memory_{kBytesMax + (1 << 10)};
  size_t bytes_ = 0;
};

}  // namespace raftkv::store
