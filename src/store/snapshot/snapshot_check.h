// Checks a snapshot's chunks as they arrive. Used by the sink and by the reader of snapshot files.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/snapshot/record_tally.h"
#include "store/snapshot/snapshot_format.h"
#include "store/snapshot/stream_digest.h"

namespace raftkv::store {

// This class is not thread-safe.
class SnapshotCheck {
 public:
  explicit SnapshotCheck(std::optional<uint64_t> id) : id_(id) {}

  // Says which digest the trailer holds, if it is not SHA-256. Call it before the first chunk.
  void ExpectDigest(DigestKind kind) { digest_.emplace(kind); }
  // Leaves the trailer's digest unchecked. The caller must check another that covers all chunks.
  void SkipDigest() { digest_.reset(); }

  // Receives each record of a chunk, after the whole chunk was found good.
  using Visitor = std::function<Status(std::string_view key, std::string_view record)>;

  // Checks a chunk and passes its records to `visit`. Fails as SnapshotSink::Add does, or with the
  // error that `visit` returns. After an error from `visit`, this object must not be used any more.
  Status Add(std::string_view chunk, const Visitor& visit);
  // Checks that the whole snapshot has arrived. Returns kCorruption otherwise.
  Status Finish() const;

  uint64_t next_chunk() const { return next_chunk_; }
  bool has_trailer() const { return trailer_.has_value(); }
  const SnapshotHeader& header() const { return header_; }
  uint64_t records() const { return records_; }
  uint64_t keys() const { return keys_; }  // live keys that have arrived

 private:
  Status CheckRecords(std::string_view body);
  Status CheckOne(std::string_view key, std::string_view record);
  Status CheckAgainstHeader(std::string_view key, std::string_view record) const;
  Status VisitRecords(std::string_view body, const Visitor& visit);
  void CountKey(std::string_view key, std::string_view record);

  std::optional<uint64_t> id_;
  uint64_t next_chunk_ = 0;
  SnapshotHeader header_;
  std::optional<SnapshotTrailer> trailer_;
  std::optional<StreamDigest> digest_{DigestKind::kSha256};
  RecordTally tally_;
  uint64_t records_ = 0;
  uint64_t keys_ = 0;
  std::string last_key_;
  std::string last_prefix_;  // the prefix of the last data key
  bool has_applied_ = false;
};

}  // namespace raftkv::store
