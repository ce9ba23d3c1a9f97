// Reads a snapshot from a checkpoint of the database, chunk by chunk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/mvcc/whole_records.h"
#include "store/snapshot/record_tally.h"
#include "store/snapshot/snapshot_format.h"
#include "store/snapshot/stream_digest.h"

namespace raftkv::store {

// This class is not thread-safe. It holds one chunk in memory, and a key for each chunk read.
class SnapshotSource {
 public:
  // Opens a snapshot for reading. `checkpoint` is an engine opened read-only on a copy made by
  // Engine::MakeCheckpoint. `membership` is the configuration at the log's start, from the same
  // checkpoint. It is used if the applied state has no configuration of its own, because no
  // configuration entry was ever applied.
  static StatusOr<std::unique_ptr<SnapshotSource>> Open(std::unique_ptr<Engine> checkpoint,
                                                        const Membership& membership, uint64_t id);

  const SnapshotHeader& header() const { return header_; }

  // Writes the next chunk to `chunk`. Returns false if the last one read was the trailer. Returns
  // kCorruption for a record that fails its checksum, and in place of the trailer if records are
  // missing, because such a snapshot must not be sent.
  StatusOr<bool> Next(std::string* chunk);
  // Continues with chunk `number`, which must have been read before (or be the next). The chunks
  // contain the same bytes again. Used after a connection broke.
  Status Rewind(uint64_t number);
  // Chooses the trailer's digest, which is otherwise SHA-256. Call it before the first chunk.
  void UseDigest(DigestKind kind) { digest_ = StreamDigest(kind); }
  uint64_t next_chunk() const { return next_chunk_; }

 private:
  SnapshotSource(std::unique_ptr<Engine> engine, SnapshotHeader header);

  Status Read(uint64_t number, std::string* chunk);
  Status AppendBody(bool first_time, std::string* chunk, uint64_t* records);
  std::string Trailer(uint64_t number);

  std::unique_ptr<Engine> engine_;  // declared before kv_ and it_, which must be destroyed first
  FamilyHandle kv_;
  const SnapshotHeader header_;
  uint64_t next_chunk_ = 0;
  std::unique_ptr<WholeRecords> it_;  // null: to be put at next_key_
  std::string next_key_;              // where the next chunk of records begins
  std::vector<std::string> starts_;   // for each chunk read: where the one after it begins
  std::optional<uint64_t> trailer_;   // the trailer's number, once it is known
  StreamDigest digest_;
  RecordTally tally_;
  uint64_t records_ = 0;
};

}  // namespace raftkv::store
