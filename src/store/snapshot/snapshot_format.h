// Encodes and decodes a snapshot of the applied state, which is a sequence of chunks. One node
// sends a snapshot to another, and a backup file holds it (docs/reference/on-disk-format.md).
//
// A snapshot holds the records of the kv column family in key order, each with the checksum it has
// on disk, whatever tables they lie in. Chunk 0 is the header, and the last one is the trailer.
// Both are chunks like the others, so that one rule checks them all:
//
//   0   u32  CRC-32C, little-endian, of: the snapshot's id (8 bytes), and everything from byte 4 on
//   4   u64  number of the chunk, from 0
//   12  u8   kind: 1 header, 2 records, 3 trailer
//   13  ...  body
//
// The checksum covers the id, so that a chunk of another snapshot is detected.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

inline constexpr uint32_t kSnapshotVersion = 1;

// A chunk of records ends once it exceeds this many bytes. A single record may make it larger.
inline constexpr size_t kSnapshotChunkBytes = 1 << 20;

// Says which state the snapshot holds.
struct SnapshotHeader {
  uint32_t version = kSnapshotVersion;
  uint64_t id = 0;  // random: names this snapshot
  ClusterId cluster;
  AppliedRecord applied;
  Membership membership;        // as of applied.position
  uint64_t bytes_expected = 0;  // the size of all chunks, a guess for progress bars

  bool operator==(const SnapshotHeader&) const = default;
};

// Says what must have arrived for the snapshot to be complete.
struct SnapshotTrailer {
  uint64_t chunks = 0;  // before the trailer, including the header
  uint64_t records = 0;
  std::string digest;  // of all chunks before the trailer, as they were sent (stream_digest.h)

  bool operator==(const SnapshotTrailer&) const = default;
};

enum class ChunkKind : uint8_t { kHeader = 1, kRecords = 2, kTrailer = 3 };

// The largest possible chunk, as the size of a record is limited by that of a request.
inline constexpr size_t kSnapshotChunkBytesMax = 128 << 20;

std::string EncodeChunk(uint64_t id, uint64_t number, ChunkKind kind, std::string_view body);
// These two do the same without copying the body, which the caller appends in between.
void BeginChunk(uint64_t number, ChunkKind kind, std::string* out);
void SealChunk(uint64_t id, std::string* chunk);

struct Chunk {
  uint64_t number = 0;
  ChunkKind kind = ChunkKind::kHeader;
  std::string_view body;  // points into the chunk
};

// Returns the error for a malformed snapshot; `what` says where it is malformed.
Status BadSnapshot(const std::string& what);

// Decodes a chunk. Returns kInvalidArgument when the chunk is damaged or belongs to another
// snapshot than `id`.
StatusOr<Chunk> DecodeChunk(uint64_t id, std::string_view chunk);
// Reads the snapshot's id from a header chunk without checking it. DecodeChunk with that id tells
// whether the id is right.
StatusOr<uint64_t> PeekSnapshotId(std::string_view chunk);

// Encode and decode the bodies of chunks. Integers are little-endian:
//
//   header   u32 version, u64 id, u64 cluster, varint length and the applied record as it is in kv,
//            varint length and the membership (common/membership_codec.h), u64 bytes expected
//   records  for each: varint length and key, varint length and record
//   trailer  u64 chunks, u64 records, the digest (32 bytes)
//
// Decoders return kInvalidArgument for a malformed body. The header's decoder returns
// kFailedPrecondition for a newer version.
std::string EncodeSnapshotHeader(const SnapshotHeader& header);
StatusOr<SnapshotHeader> DecodeSnapshotHeader(std::string_view body);
std::string EncodeSnapshotTrailer(const SnapshotTrailer& trailer);
StatusOr<SnapshotTrailer> DecodeSnapshotTrailer(std::string_view body);

}  // namespace raftkv::store
