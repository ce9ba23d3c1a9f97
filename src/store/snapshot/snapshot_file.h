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
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/snapshot/snapshot_sink.h"
#include "store/snapshot/snapshot_source.h"
#include "store/snapshot/zstd_stream.h"

namespace raftkv::store {

inline constexpr std::string_view kSnapshotFileMagic = "RAFTKVSN";
// A file may also be these bytes, and then all of the above in one zstd frame.
inline constexpr std::string_view kCompressedSnapshotMagic = "RAFTKVSZ";

// Writes a file in pieces, and can go on where a transfer broke. Not thread-safe.
class SnapshotFileWriter {
 public:
  // `source` must outlive the writer. `end` is the kind of the digest at the file's end.
  explicit SnapshotFileWriter(SnapshotSource* source, DigestKind end = DigestKind::kSha256)
      : source_(source), digest_(end) {}

  // Writes the file from the chunk `first` on; from its very beginning if that is 0. Earlier calls
  // must have read all chunks before `first`. Returns the error of `write`, if any.
  Status WriteFrom(uint64_t first, const WritePiece& write);

 private:
  void Count(std::string_view bytes);

  SnapshotSource* const source_;
  // These cover what has been written at least once.
  uint64_t chunks_ = 0;
  uint64_t bytes_ = 0;
  StreamDigest digest_;
  std::string end_;  // what follows the last chunk, once that is known
};

// Writes the whole file.
Status WriteSnapshotFile(SnapshotSource* source, const WritePiece& write);

struct SnapshotFileInfo {
  SnapshotHeader header;
  uint64_t records = 0;
  uint64_t keys = 0;  // live keys at the snapshot's revision
  uint64_t bytes = 0;
  std::string digest;  // SHA-256, raw bytes
};

// Checks a file as its bytes arrive. Errors are kCorruption, with the offset, if the file is damaged
// or cut off; the reader must not be used after one. Not thread-safe.
//
// The digest at the end covers every byte. To save time, the trailer's digest is therefore not
// checked if there is a sink, or after AcceptQuickDigest.
class SnapshotFileReader {
 public:
  // `name` is for error messages. If `sink` is given, it gets the chunks, and the caller must call
  // the sink's Finish, but only after this reader's Finish has succeeded.
  SnapshotFileReader(std::string name, SnapshotSink* sink);

  // Lets a transfer end with either kind of digest. Whoever stores the file must then replace that
  // with the one that Finish returns. Call it before Add.
  void AcceptQuickDigest();

  Status Add(std::string_view bytes);
  // Checks that the file is whole.
  StatusOr<SnapshotFileInfo> Finish() const;

  // Forgets what came after the last whole chunk, and returns the size of the rest. The file can then
  // go on with the chunk check().next_chunk().
  uint64_t DropPartialChunk();
  const SnapshotCheck& check() const { return sink_ != nullptr ? sink_->check() : own_check_; }

 private:
  Status AddUnpacked(std::string_view bytes);
  size_t BytesWanted() const;
  Status Take(std::string_view part);
  Status TakeChunk(std::string_view chunk);
  // Adds length_ and `part` to the digests. May run on another thread.
  void Hash(std::string_view part);
  Status Damaged(uint64_t offset, const std::string& what) const;

  const std::string name_;
  SnapshotSink* const sink_;
  SnapshotCheck own_check_{std::nullopt};  // a sink has its own
  std::optional<ZstdReader> zstd_;
  // These cover the beginning of the file and its whole chunks.
  uint64_t offset_ = 0;
  Sha256 digest_;
  std::optional<StreamDigest> quick_digest_;
  std::string length_;   // the next chunk's length, once it is whole
  std::string partial_;  // what has arrived of the next part
};

// Reads and checks a whole file with a SnapshotFileReader. `on_read` gets the size of each piece.
StatusOr<SnapshotFileInfo> ReadSnapshotFile(const std::string& path, SnapshotSink* sink,
                                            const std::function<void(size_t)>& on_read = nullptr);

// Reads and checks a file only as far as its header.
StatusOr<SnapshotHeader> ReadSnapshotFileHeader(const std::string& path);

}  // namespace raftkv::store
