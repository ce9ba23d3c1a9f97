// Chooses how far merges read ahead in their tables.
//
// A merge reads all its tables of level 0 at once. Before 8.5, RocksDB reads ahead into a buffer for
// each, which holds a second copy of the current block, and a block can be as large as a request.
// Without that buffer, the kernel reads ahead, at the cost of a system call for each block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include <rocksdb/version.h>

#include "store/engine/engine.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::store {

inline constexpr bool kMergesBufferTheirInput = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 805;

// Takes EngineOptions::scan_buffers_bytes, which is below its default only if memory is short.
// The usual size is modest, because a merge of level 0 has about twenty buffers.
constexpr size_t MergeReadaheadBytes(uint64_t scan_buffers_bytes) {
  return kMergesBufferTheirInput && scan_buffers_bytes < kScanBuffersBytes ? 0 : 512 << 10;
}

// Call this after Engine::ResizeCaches. A change blocks all writes while RocksDB saves its options,
// and does not affect running merges.
inline Status FitMergeReadahead(Engine* engine) {
  const size_t bytes = MergeReadaheadBytes(engine->scan_buffers_bytes());
  if (engine->db()->GetDBOptions().compaction_readahead_size == bytes) return Status::Ok();
  return FromRocksDb(
      engine->db()->SetDBOptions({{"compaction_readahead_size", std::to_string(bytes)}}),
      "resizing the buffers of merges");
}

}  // namespace raftkv::store
