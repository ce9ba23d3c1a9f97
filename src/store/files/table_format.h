// Describes RocksDB's tables (SST files), for code that reads their bytes itself.
#pragma once

#include <cstdint>
#include <string_view>

#include <xxhash.h>

#include "common/coding.h"

namespace raftkv::store {

// The footer, since format version 1 (RocksDB's table/format.h):
//
//   0 u8 type of the checksums   1 varints: offset and size of the block that lists the meta
//   blocks, offset and size of the index, zeros   41 u32 format version   45 u64 magic number
inline constexpr uint64_t kFooterBytes = 53;
inline constexpr uint64_t kFooterHandles = 1;
inline constexpr uint64_t kFooterVersion = 41;
inline constexpr uint64_t kTableMagic = 0x88e241b785f4cff7;
// What TableOptions (engine_options.cc) asks for.
inline constexpr uint32_t kTableFormatVersion = 5;
inline constexpr uint8_t kXxh3 = 4;
// Behind each block: u8 compression type, u32 checksum of both.
inline constexpr uint64_t kBlockTrailerBytes = 5;
// Behind the records of a block of meta blocks: u32 for each restart, u32 their number.
inline constexpr uint64_t kRestartBytes = 4;
inline constexpr char kPropertiesName[] = "rocksdb.properties";

struct BlockHandle {
  uint64_t offset = 0;
  uint64_t size = 0;
};

inline bool ConsumeHandle(std::string_view* in, BlockHandle* handle) {
  return ConsumeVarint(in, &handle->offset) && ConsumeVarint(in, &handle->size);
}

// RocksDB's kXXH3: the low half of the hash, and the last byte, the compression type, on top.
inline uint32_t BlockChecksum(std::string_view block, uint8_t compression) {
  return static_cast<uint32_t>(XXH3_64bits(block.data(), block.size())) ^ compression * 0x6b9083d9u;
}

}  // namespace raftkv::store
