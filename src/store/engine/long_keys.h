// Keeps very long keys away from the ends of a table. RocksDB holds about ten copies of each table's
// first and last key in memory, and a key can be as large as a request.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "store/engine/kv_kinds.h"

namespace raftkv::store {

inline constexpr size_t kLongKeyBytes = 8 << 10;

// Returns what one version of a key counts against the limit on long keys (long_key_weight.h). Below
// the size of the largest block, more versions share each entry of the index.
constexpr uint64_t WeightOfKey(uint64_t bytes) {
  constexpr uint64_t kBlockBytesMax = 128 << 10;
  return bytes < kLongKeyBytes ? 0 : bytes * std::min(bytes, kBlockBytesMax) / kBlockBytesMax;
}

// No record has this key, because those of alarms are longer. A put or a compaction deletes it
// whenever it writes a value's long key, so that the flushed table ends with a short one. Other
// long keys lie between the applied record and a revision's.
inline std::string KeyAfterValues() { return std::string(1, kValueKind + 1); }

}  // namespace raftkv::store
