// Describes the files of bbolt, the B+ tree in which etcd keeps its state
// (docs/reference/etcd-files.md). All integers are little-endian.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace raftkv::etcd::bolt {

// A node begins with: u64 its page, u16 type, u16 elements, u32 further pages.
inline constexpr size_t kHeaderBytes = 16;
inline constexpr uint16_t kBranch = 1;
inline constexpr uint16_t kLeaf = 2;
inline constexpr uint16_t kMeta = 4;

// In a leaf: u32 flags, u32 distance to the key, u32 size of the key, u32 size of the value.
// In a branch: u32 distance to the key, u32 size of the key, u64 page of the child.
inline constexpr size_t kElementBytes = 16;
inline constexpr uint32_t kBucketFlag = 1;
// The value of a bucket: u64 root page, u64 sequence. If the page is 0, a whole leaf follows.
inline constexpr size_t kBucketBytes = 16;

// Pages 0 and 1, after the header: u32 magic, u32 version, u32 page size, u32 flags, u64 root page,
// u64 sequence, u64 freelist page, u64 pages in use, u64 transaction, u64 checksum.
inline constexpr uint32_t kMagic = 0xED0CDAED;
inline constexpr uint32_t kVersion = 2;
inline constexpr size_t kMetaBytes = 64;
inline constexpr uint64_t kFirstTreePage = 2;

// FNV-1a of a meta page's fields.
inline uint64_t MetaChecksum(std::string_view fields) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : fields) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

}  // namespace raftkv::etcd::bolt
