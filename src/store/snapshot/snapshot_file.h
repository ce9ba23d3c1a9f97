// Writes and reads a backup, which is a snapshot in one file.
//
//   "RAFTKVSN"                      8 bytes
//   u32 length, then a chunk        for every chunk; little-endian; the trailer is the last one
//   u32 0, zero bytes               up to a multiple of 512
//   SHA-256 of everything before    32 bytes
//
// The padding and the digest at the end are etcd's format. etcd's clients save what
// Maintenance.Snapshot streams without looking into it, but check for both.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/snapshot/snapshot_sink.h"
#include "store/snapshot/snapshot_source.h"

namespace raftkv::store {

// Writes the whole file in pieces, by calls to `write`. An error from `write` ends the writing and
// is returned.
Status WriteSnapshotFile(SnapshotSource* source,
                         const std::function<Status(std::string_view)>& write);

struct SnapshotFileInfo {
  SnapshotHeader header;
  uint64_t records = 0;
  uint64_t keys = 0;  // live keys at the snapshot's revision
  uint64_t bytes = 0;
  std::string digest;  // SHA-256, raw bytes
};

// Reads and checks a whole file. If `sink` is given, passes the chunks to it; the caller must call
// its Finish. Returns kCorruption, with the offset, when the file is damaged or cut off.
StatusOr<SnapshotFileInfo> ReadSnapshotFile(const std::string& path, SnapshotSink* sink);

}  // namespace raftkv::store
